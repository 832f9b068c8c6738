name: sentinel
groups:
  db:
    count: 3
    build: .
    files: [start.sh, join.sh, leave.sh, forget.sh]
    command: exec sh start.sh
    ready:
      command: redis-cli info replication | grep -qE 'role:master|master_link_status:up' && redis-cli -e -p 26379 sentinel ckquorum store
    members: { join: sh join.sh, leave: sh leave.sh, forget: sh forget.sh }
    leader: redis-cli role | grep -qx master
