# SPDX-License-Identifier: BSD-3-Clause
# shellcheck shell=bash
#
# Minimal Debian or Ubuntu systems in a directory, from the mirror that this machine uses. Sourced, not run.
# KEEL_CLEAN_ROOTS names a directory that keeps them for the next run.

skip() { printf 'skipped: %s\n' "$*"; exit 77; }
own_codename() { (. /etc/os-release && echo "$VERSION_CODENAME"); }

make_clean_root() {   # CODENAME DIRECTORY
    local kept=${KEEL_CLEAN_ROOTS:+$KEEL_CLEAN_ROOTS/$1} mirror
    [ "$(id -u)" -eq 0 ] || skip "this is not root"
    command -v debootstrap >/dev/null || skip "debootstrap is not installed"
    unshare --mount --net --pid --fork true || skip "this machine permits no namespaces"
    if [ -d "$kept" ]; then cp -a "$kept" "$2"; return; fi
    # shellcheck disable=SC2016  # apt-get fills in the field
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' "Codename: $(own_codename)" 'Component: main' | sed -n 1p)
    [ -n "$mirror" ] || skip "apt has no source for $(own_codename)"
    debootstrap --variant=minbase "$1" "$2" "$mirror" >"$2.log" || { tail "$2.log"; exit 1; }
    cp /etc/hosts "$2/etc/hosts"
    # A machine whose mirror is a snapshot accepts expired lists, and its roots use the same mirror.
    apt-config dump Acquire::Check-Valid-Until >"$2/etc/apt/apt.conf.d/mirror"
    if [ -n "$kept" ]; then mkdir -p "$KEEL_CLEAN_ROOTS" && cp -a "$2" "$kept"; fi
}

# Runs a command in a root, with private mounts and processes, and this machine's network. Unlike chroot, pivot_root lets
# the command create namespaces.
enter_root() {   # DIRECTORY [NAME=VALUE...] COMMAND...
    # shellcheck disable=SC2016  # the inner shell expands these
    unshare --mount --pid --fork --kill-child bash -euc '
        mount --bind "$0" "$0"
        cd "$0"
        mount -t proc proc proc
        mount --rbind /sys sys
        mount --rbind /dev dev
        pivot_root . mnt
        umount --lazy /mnt
        cd /
        env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"
        exit  # this shell stays process 1, and reaps orphans' "$@"
}

# A root with git, the local certificate authorities of this machine, and a clone of HEAD in /srv/keel.
make_root_with_clone() {   # CODENAME DIRECTORY REPOSITORY
    command -v micromamba >/dev/null || skip "micromamba is not installed"  # for add_toolchain
    make_clean_root "$1" "$2"
    [ ! -d /usr/local/share/ca-certificates ] || cp -rL /usr/local/share/ca-certificates "$2/usr/local/share/"
    enter_root "$2" apt-get update -qq
    enter_root "$2" apt-get install -qq --no-install-recommends git ca-certificates >"$2.log" 2>&1 || { tail "$2.log"; exit 1; }
    git clone --quiet --no-hardlinks "$3" "$2/srv/keel"
}

# Gives such a root the tools that Debian lacks. It keeps no micromamba, so that nothing else can depend on it.
add_toolchain() {   # DIRECTORY TOOL...
    cp "$(command -v micromamba)" "$1/usr/local/bin/"
    enter_root "$1" MAMBA_SSL_VERIFY=/etc/ssl/certs/ca-certificates.crt /srv/keel/tools/install_toolchain "${@:2}" || return
    rm "$1/usr/local/bin/micromamba"
}
