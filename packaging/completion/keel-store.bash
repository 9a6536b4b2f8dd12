# SPDX-License-Identifier: BSD-3-Clause
# shellcheck shell=bash
#
# Completion of keel-store for bash: options and files.
_keel_store() {
    local word=${COMP_WORDS[COMP_CWORD]}
    COMPREPLY=()
    [[ $word != -* ]] || mapfile -t COMPREPLY < <(compgen -W '--check --print-sql --help --version' -- "$word")
}
complete -o default -F _keel_store keel-store
