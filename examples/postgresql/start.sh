#!/bin/sh
# Starts PostgreSQL in $SKEP_DATA. The first start creates the database and the table.
set -e
for folder in /usr/lib/postgresql/*/bin; do PATH=$folder:$PATH; done
export PGDATA="$SKEP_DATA/pg"
if [ ! -d "$PGDATA" ]; then
  initdb --no-sync >/dev/null
  echo 'create table log (value text)' | postgres --single -F postgres >/dev/null
fi
# After a real power cut, no process has the ID in these files. Here, another one could.
rm -f "$PGDATA/postmaster.pid" "$SKEP_DATA"/.s.PGSQL.*
exec postgres -k "$SKEP_DATA" -h '' -c fsync="$FSYNC"
