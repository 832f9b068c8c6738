# shellcheck shell=sh
# Usage: start.sh MARK COMMAND...
# Runs a command with the mark by which skep-guard.sh finds its processes.

# shellcheck disable=SC3045 # dash, bash and BusyBox all have these options.
ulimit -S -m "$1" 2>/dev/null
# Outside a container, the agent waits for the ID that this process has in its own namespace. That saves a search.
{ echo $$ >&3; } 2>/dev/null
exec 3>&-
# When memory runs out, the kernel must kill the program before the agent.
{ echo 1000 >/proc/self/oom_score_adj; } 2>/dev/null
[ $# -gt 1 ] || { echo 'The image has no command. Add command to the group.' >&2; exit 127; }
program=$2
shift 2
# In an image, BusyBox would prefer its own commands to those of the image.
[ ! -x /.skep/busybox ] || program=$(/.skep/busybox which "$program" || echo "$program")
exec "$program" "$@"
