# shellcheck shell=sh
# Usage: skep-command.sh IN OUT ERR [COMMAND...]
# Runs a command, or a shell, with three named pipes as its input and output. Prints a line when it has opened them.

exec 5>&1 <"$1" >"$2" 2>"$3"
echo open >&5
exec 5>&-
shift 3
[ $# -gt 0 ] || set -- "$(command -v bash || echo sh)"
program=$1
shift
# In an image, BusyBox would prefer its own commands to those of the image.
[ ! -x /.skep/busybox ] || program=$(/.skep/busybox which "$program" || echo "$program")
exec "$program" "$@"
