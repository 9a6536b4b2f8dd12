# SPDX-License-Identifier: BSD-3-Clause
# shellcheck shell=sh
#
# Sourced by the postinst of keel-backup and keel-store: gives a service its user, and its directory /etc/SERVICE.
#
# Packages up to commit 559eac23 ran as the user keel, with their configuration in /etc/keel. The first upgrade moves
# that configuration if the new user is sure to have all the access it needs. Otherwise a drop-in keeps the old user.
#
# The user keel can replace any name in /etc/keel at any moment. So files there are read only as that user.

as_keel() { setpriv --reuid keel --regid keel --init-groups "$@"; }
is_movable() { [ ! -L "$1" ] && [ -f "$1" ] && as_keel test -r "$1"; }

# The options whose file is a secret of keel-backup. A certificate may be shared with the server, and renewed in place.
secret_line='^([[:space:]]*(key|credentials)-file[[:space:]]+"?)/etc/keel/([[:alnum:]._-]+)("?[[:space:]]*)$'

secret_names() { printf '%s\n' "$old_text" | sed -nE "s,$secret_line,\3,p" | sort -u; }
# With the examples in comments, so that an unedited file equals the new one, and dpkg does not ask about it later.
moved_text() {
    printf '%s\n' "$old_text" | sed -E -e "s,$secret_line,\1$directory/\3\4," \
        -e "/^#/{ s, /etc/keel/, $directory/,; s/the user keel,/the user $service,/; }"
}
active_lines() { printf '%s\n' "$old_text" | sed -E -e '/^[[:space:]]*#/d' -e "\,$secret_line,d"; }

# Prints why the service may depend on being the user keel, or nothing.
reason_to_keep_user() {
    if ! is_movable "$old_config"; then
        echo "$old_config is a link, or belongs to another user"
    elif [ -f "$unit" ] || [ -n "$(find "$unit.d" -name '*.conf' 2>/dev/null)" ]; then
        echo "its unit was edited"
    elif active_lines | sed -E 's,/var/lib/keel-backup(/|"|$),,; s,/var/tmp"?$,,' | grep -qE "sqlite:|[[:space:]\"'=][.]*/[^ ]"; then
        echo "its configuration names other files"
    elif active_lines | grep -E 'postgres(ql)?://' | grep -qvE '://[^:/@]+:[^@]+@[^/%?]'; then
        echo "PostgreSQL may authenticate it by its user name"
    elif [ -e /var/lib/keel/.aws ] || [ -e /var/lib/keel/.postgresql ] || [ -e /var/lib/keel/.pg_service.conf ]; then
        echo "it may use files in the home directory of keel"
    else
        for name in $(secret_names); do
            is_movable "/etc/keel/$name" || { echo "/etc/keel/$name is not a plain file that keel can read"; return; }
        done
    fi
}

copy_files() {
    for name in $(secret_names); do
        (umask 027 && as_keel cat "/etc/keel/$name" >"$directory/$name")
        chgrp "$service" "$directory/$name"
    done
    (umask 027 && moved_text >"$config")
}

# Links keep the administrator's own commands working.
replace_old_files() {
    sync "$directory" "$directory"/*
    for name in $(secret_names) "${config##*/}"; do ln -sfT "$directory/$name" "/etc/keel/$name"; done
    echo "$service now runs as the user $service. Its files have moved from /etc/keel to $directory."
}

keep_user() {   # REASON COMMAND
    if [ ! -f "$unit" ]; then   # a copy of the old unit needs nothing
        mkdir -p "$unit.d"
        # The name sorts before the administrator's own drop-ins, which therefore still win.
        printf '[Service]\nUser=keel\nGroup=keel\nExecStart=\nExecStart=%s %s\n' "$2" "$old_config" >"$unit.d/00-user-keel.conf"
    fi
    echo "$service keeps running as the user keel, with $old_config, because $1." >&2
    echo "To give it a user of its own, see \"Service users\" in docs/guides/install.md of keel's manual." >&2
}

configure_service_user() {   # SERVICE HOME CONFIGURATION-NAME COMMAND PREVIOUS-VERSION
    service=$1 directory=/etc/$1 config=/etc/$1/$3 old_config=/etc/keel/$3 unit=/etc/systemd/system/$1.service
    adduser --quiet --system --group --home "$2" --no-create-home --gecos "$service service" "$service"
    # The group of the directory is set after the copies, so an interrupted upgrade can be repeated.
    if [ -n "$5" ] && [ "$(stat -c %g "$directory")" != 0 ]; then return; fi

    has_moved=
    if [ -n "$5" ] && [ -e "$old_config" ] && [ "$(readlink "$old_config")" != "$config" ]; then
        old_text=
        if is_movable "$old_config"; then old_text=$(as_keel cat "$old_config"); fi
        reason=$(reason_to_keep_user)
        if [ -n "$reason" ]; then keep_user "$reason" "$4"; else copy_files; has_moved=yes; fi
    fi
    if [ -f "$config" ] && ! dpkg-statoverride --list "$config" >/dev/null; then chgrp "$service" "$config"; fi
    if ! dpkg-statoverride --list "$directory" >/dev/null; then
        chmod 2750 "$directory"   # setgid: files that the administrator adds get the group
        chgrp "$service" "$directory"
    fi
    if [ -n "$has_moved" ]; then replace_old_files; fi
}
