# SPDX-License-Identifier: BSD-3-Clause
# shellcheck shell=bash
#
# Completion of keel-backup for bash: commands, their options, and files.
_keel_backup() {
    local word=${COMP_WORDS[COMP_CWORD]}
    local connection='-a --pass --user --askpass -t --tls --cacert --cacertdir --cert --key --sni --insecure'
    connection+=' --tls-ciphers --tls-ciphersuites'
    local choices='--config --key-file --spool-dir --endpoint --region --credentials-file --s3-cacert --help'
    choices+=' --rename-command'
    choices+=' --instance-role --s3-addressing --s3-sse --s3-kms-key --s3-retry-time'
    local retention='--keep --keep-daily --keep-weekly --keep-monthly'
    case ${COMP_WORDS[1]} in
        run)
            choices+=' --server --sentinel --name --sentinel-user --sentinel-pass --cluster'
            choices+=" --interval --base-interval $retention --spool-size --accept-new-source $connection"
            ;;
        prune) choices+=" $retention --dry-run" ;;
        restore)
            choices+=' --at --before-flush --offset --timeline'
            choices+=" --dir --into --db --match --replace --server-program $connection"
            choices+=' --rdb --to-db --dry-run --memory'
            ;;
        history) choices+=' --quoted-key --db --since --last' ;;
        verify) choices+=' --load --server-program --memory' ;;
        status) choices+=' --max-age' ;;
    esac
    COMPREPLY=()
    if [ "$COMP_CWORD" -eq 1 ]; then
        choices='run prune list history restore verify status --help --version'
    elif [[ $word != -* ]]; then
        compopt -o default 2>/dev/null  # files
        return
    fi
    mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$word")
}
complete -F _keel_backup keel-backup
