# shellcheck shell=sh
# Usage: skep-archive.sh pack PIPE PATH
#        skep-archive.sh unpack|commit|clean PIPE PATH NAME ID [replace]
# The steps of a copy, for GNU's tools and for BusyBox. `pack` and `unpack` print a line when they have opened the pipe.
#
# `commit` exchanges the content of a folder entry by entry, because the folder may be a mount point. The machine can die at any
# time, so the name of the folder that takes the old files says how far it has come:
#   leaving    The old files are moving out of the target.
#   left       The new files are moving into the target.
#   replaced   The copy is complete.
# `clean` undoes a copy that is not complete, and deletes the temporary files. It can be interrupted and repeated.
#
# In a copy of a whole SKEP_DATA, SKEP_VOLUMES names the folder with the VOLUMEs of the image. `pack` adds it as a second entry.
# `commit` exchanges those VOLUMEs that the copy has in its folder skep-volumes.

step=$1 pipe=$2 path=$3 name=$4 id=$5 replace=$6
# BusyBox ignores these options, and always behaves like this.
export LC_ALL=C TAR_OPTIONS='--format=gnu --no-unquote'
fail() {
  printf '%s\n' "$*" >&2
  exit 2
}

if [ "$step" = pack ]; then
  [ -e "$path" ] || fail "$path does not exist, or the program's user cannot reach it. A relative path starts in SKEP_DATA."
  # The dot keeps the shell from removing line breaks at the end of the name.
  source=$(readlink -fn "$path" && echo .)
  source=${source%.}
  [ -f "$source" ] || [ -d "$source" ] || fail "$path is neither a file nor a folder."
  [ -r "$source" ] || fail "The program's user cannot read $path."
  [ "$source" != / ] || fail 'Name a folder below /.'
  cd "${source%/*}/" || exit 2
  entry=./${source##*/}
  set -- "$entry"
  [ ! -d "${SKEP_VOLUMES-}" ] || set -- "$entry" ./skep-volumes
  special=$(find "$source" ${2:+"$SKEP_VOLUMES"} ! -type f ! -type d ! -type l -print -quit 2>/dev/null)
  [ -z "$special" ] || fail "$special is not a file, a folder or a link. Delete it, or copy the other files."
  # The tar of BusyBox does not notice that a file changes.
  fingerprint() { find "$@" -exec stat -c '%i %s %z %n' {} + 2>/dev/null | md5sum; }
  before=$(fingerprint "$@")
  bytes=$(du -scb "$@" 2>/dev/null | tail -n 1 | cut -f 1)
  count=$(find "$@" 2>/dev/null | wc -l)
  exec 5>"$pipe"
  echo "open $((bytes + 512 * count))"
  tar -cf - "$@" >&5
  status=$?
  [ "$(fingerprint "$@")" = "$before" ] || fail "$path has changed during the copy. Stop the program, or copy a snapshot."
  exit "$status"
fi

entries() {
  parent=$1
  shift
  find "$parent/" -mindepth 1 -maxdepth 1 ! -name ".skep-copy-$id" "$@"
}
has_entries() { [ -n "$(entries "$1" -print -quit)" ]; }
flush() { sync -f "$folder" 2>/dev/null || sync; }
move_content() {
  # shellcheck disable=SC2016 # The inner shell expands this.
  entries "$1" -exec sh -c 'mv "$@" "$0"' "$2" {} + && ! has_entries "$1" && flush
}
advance() { mv "$staging/$1" "$staging/$2" && flush; }
# Moves the content of each VOLUME in the copy from its folder in $1 to its folder in $2.
move_volumes() {
  [ -d "$staging/volumes" ] || return 0
  for each in $(entries "$staging/volumes" -type d); do
    mkdir -p "$1/${each##*/}" "$2/${each##*/}" && move_content "$1/${each##*/}" "$2/${each##*/}" || return
  done
}

if [ "$step" = clean ]; then
  # The copy may have created PATH, so its present state does not show where the temporary files are.
  for folder in "$path/$name" "$path" "$(dirname "$path")"; do
    staging=$folder/.skep-copy-$id
    [ -d "$staging" ] || continue
    if [ -d "$staging/left" ]; then
      {
        move_volumes "${SKEP_VOLUMES-}" "$staging/volumes" && move_content "$folder" "$staging/new/$name" && advance left leaving
      } || fail "The old files are in $staging/left."
    fi
    if [ -d "$staging/leaving" ]; then
      move_content "$staging/leaving" "$folder" || fail "Some old files are in $staging/leaving."
      move_volumes "$staging/old-volumes" "${SKEP_VOLUMES-}" || fail "Some old files are in $staging/old-volumes."
    fi
    # A file may have hard links outside the copy, so only folders get other modes.
    find "$staging" -type d ! -perm -700 -exec chmod u+rwx {} \;
    rm -rf "$staging"
    flush
  done
  exit 0
fi

target=${path%/}
[ "$name" = . ] || [ ! -d "$path" ] || target=$target/$name
# The copy waits on the target's own file system, so that a rename can complete it.
if [ -d "$target" ]; then folder=$target; else folder=$(dirname "$target"); fi
staging=$folder/.skep-copy-$id
copy=$staging/new/$name
if [ -d "$target" ] && [ -z "$replace" ] && has_entries "$target"; then
  fail "The folder $target has files. To delete them and put the copy in their place, add --replace."
fi

case $step in
unpack)
  [ -d "$folder" ] || fail "The folder $folder does not exist."
  case $name:$path in .:*) ;; */) [ -d "$path" ] || fail "The folder $path does not exist." ;; esac
  problem=$({ mkdir "$staging" && mkdir "$staging/new"; } 2>&1) || fail "The program's user cannot write to $folder:${problem##*:}."
  exec <"$pipe"
  echo open
  cd "$staging/new" && tar -xpof - || exit 2
  # tar may stop before the padding at the end.
  exec cat >/dev/null
  ;;
commit)
  [ -e "$copy" ] || fail "The archive has no $name."
  if [ -d "$target" ]; then
    [ -d "$copy" ] || fail "$target is a folder, so a file cannot replace it."
    # An empty source is more likely a failed backup than a wish to lose the files.
    first_file=$(find "$copy/" ! -type d -print -quit)
    if has_entries "$target" && [ -z "$first_file" ]; then
      fail "The copy has no files, so it does not replace those in $target."
    fi
    chmod u+rwx "$copy" || exit 2
    if [ -n "${SKEP_VOLUMES-}" ] && [ -d "$copy/skep-volumes" ]; then
      if [ -n "$(find "$SKEP_VOLUMES" -mindepth 2 -print -quit 2>/dev/null)" ]; then
        [ -n "$replace" ] || fail "A VOLUME of the image has files. To delete them and put the copy in their place, add --replace."
        [ -n "$first_file" ] || fail "The copy has no files, so it does not replace those in the VOLUMEs of the image."
      fi
      mv "$copy/skep-volumes" "$staging/volumes" || exit 2
    fi
    mkdir "$staging/leaving" && flush || exit 2
    {
      move_content "$target" "$staging/leaving" && move_volumes "${SKEP_VOLUMES-}" "$staging/old-volumes"
    } 2>/dev/null || fail "The program's user cannot remove the files in $target."
    advance leaving left && move_content "$copy" "$target" && move_volumes "$staging/volumes" "${SKEP_VOLUMES-}" && advance left replaced
  else
    [ ! -d "$copy" ] || [ ! -e "$target" ] || fail "$target is a file, so a folder cannot replace it."
    flush && mv -f "${copy%/.}" "$target" && flush
  fi
  ;;
esac
