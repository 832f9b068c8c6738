#!/.skep/busybox sh
# shellcheck shell=sh
# BusyBox's telnetd runs this on a new terminal, and cannot pass arguments. commands.ts sets SKEP_TERMINAL, and reads the two marks.

eval "set -- $SKEP_TERMINAL"
unset SKEP_TERMINAL
end=$1
/.skep/busybox stty tab0 cols "$2" rows "$3"
shift 3
[ $# -gt 0 ] || set -- "$(command -v bash || echo sh)"
# Ctrl-C must end only the command.
trap : INT QUIT
printf '\0'
# shellcheck disable=SC3045 # BusyBox has these options.
/.skep/busybox sh /.skep/start.sh "$(ulimit -S -m)" "$@"
printf '\033]%s;%s\007' "$end" $?
# telnetd would drop the last output if this script ended.
exec /.skep/busybox sleep 1d
