# shellcheck shell=sh
# Usage: skep-archive.sh pack PIPE PATH
#        skep-archive.sh unpack|commit|clean PIPE PATH NAME ID [replace]
# The steps of a copy, for GNU's tools and for BusyBox. `pack` and `unpack` print a line when they have opened the pipe.

step=$1 pipe=$2 path=$3 name=$4 id=$5 replace=$6
export LC_ALL=C
unset TAR_OPTIONS
fail() {
  echo "$*" >&2
  exit 2
}

if [ "$step" = pack ]; then
  [ -e "$path" ] || fail "$path does not exist, or the program's user cannot reach it."
  source=$(readlink -f "$path")
  [ -f "$source" ] || [ -d "$source" ] || fail "$path is neither a file nor a folder."
  [ -r "$source" ] || fail "The program's user cannot read $path."
  [ "$source" != / ] || fail 'Name a folder below /.'
  cd "$(dirname "$source")" || exit 2
  entry=./$(basename "$source")
  exec 5>"$pipe"
  echo "open $(du -sb "$entry" 2>/dev/null | cut -f 1)"
  exec tar -cf - "$entry" >&5
fi

target=${path%/}
[ "$name" = . ] || [ ! -d "$path" ] || target=$target/$name
# The copy waits on the target's own file system, so that a rename can complete it.
if [ -d "$target" ]; then folder=$target; else folder=$(dirname "$target"); fi
staging=$folder/.skep-copy-$id
copy=$staging/new/$name
entries() {
  parent=$1
  shift
  find "$parent/" -mindepth 1 -maxdepth 1 ! -name '.skep-copy-*' "$@"
}
# shellcheck disable=SC2016 # The inner shell expands this.
move_content() { entries "$1" -exec sh -c 'mv "$@" "$0"' "$2" {} +; }
flush() { sync -f "$folder" 2>/dev/null || sync; }

case $step in
unpack)
  [ -d "$folder" ] || fail "The folder $folder does not exist."
  case $name:$path in .:*) ;; */) [ -d "$path" ] || fail "The folder $path does not exist." ;; esac
  if [ -d "$target" ] && [ -z "$replace" ] && [ -n "$(entries "$target" -print -quit)" ]; then
    fail "The folder $target has files. To delete them and put the copy in their place, add --replace."
  fi
  mkdir "$staging" "$staging/new" 2>/dev/null || fail "The program's user cannot write to $folder."
  exec <"$pipe"
  echo open
  tar -C "$staging/new" -xpof - || exit 2
  # tar may stop before the padding at the end.
  exec cat >/dev/null
  ;;
commit)
  [ -e "$copy" ] || fail "The archive has no $name."
  flush
  if [ -d "$target" ]; then
    [ -d "$copy" ] || fail "$target is a folder, so a file cannot replace it."
    # An empty source is more likely a failed backup than a wish to lose the files.
    if [ -n "$(entries "$target" -print -quit)" ] && [ -z "$(find "$copy/" ! -type d -print -quit)" ]; then
      fail "The copy has no files, so it does not replace those in $target."
    fi
    # The target itself stays, because it may be a mount point.
    mkdir "$staging/old" || exit 2
    if ! move_content "$target" "$staging/old" 2>/dev/null; then
      move_content "$staging/old" "$target"
      fail "The program's user cannot remove the files in $target."
    fi
    move_content "$copy" "$target" 2>/dev/null || fail "The copy is incomplete. The old files are in $staging/old."
    mv "$staging/old" "$staging/replaced"
  else
    [ ! -d "$copy" ] || [ ! -e "$target" ] || fail "$target is a file, so a folder cannot replace it."
    mv -f "${copy%/.}" "$target" || exit 2
  fi
  flush
  ;;
clean)
  [ -e "$staging" ] || exit 0
  # The old files stay unless the copy has taken their place.
  [ ! -e "$staging/old" ] || rmdir "$staging/old" || exit
  chmod -R u+rwX "$staging"
  rm -rf "$staging"
  ;;
esac
