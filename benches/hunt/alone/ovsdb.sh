# Three servers of a clustered OVSDB with default settings, in a network of their own. Needs `unshare` and `ip`.
#
#     full       the disk of a follower is full for a moment, and later the follower restarts
#     compact    it also compacts its log before it restarts
#     none       it only restarts
#     leader     the leader is cut off and stands still for a while, and is then asked
#     joining    a server that waits to join is told to compact
[ $$ = 1 ] || exec unshare --map-root-user --mount --net --pid --fork --kill-child --mount-proc sh "$0" "$@"
ip link set lo up && mount -t tmpfs none /mnt && cd /mnt && mkdir 1 2 3 && mount -t tmpfs -o size=1m none 3 || exit
export OVS_RUNDIR=/mnt
start() { ovsdb-server --remote "ptcp:664$1" --unixctl "/mnt/$1.ctl" --pidfile="$1.pid" -vsyslog:off "$1/db" 2>> "$1.log" & }
control() { server=$1 && shift && ovs-appctl --target "/mnt/$server.ctl" "$@"; }
ask() { ovsdb-client --no-leader-only transact "tcp:127.0.0.1:664$1" "$2"; }
write() {
    for _ in $(seq "$1"); do
        ask "${2:-1}" '["db", {"op": "insert", "table": "t", "row": {"v": "'"$(printf %500s x)"'"}}]'
    done | grep -c uuid
}
ovsdb-server --version
echo '{"name": "db", "tables": {"t": {"columns": {"v": {"type": "string"}}}}}' > schema
ovsdb-tool create-cluster 1/db schema tcp:127.0.0.1:7001
for id in 2 3; do ovsdb-tool join-cluster $id/db db tcp:127.0.0.1:700$id tcp:127.0.0.1:7001; done
if [ "$1" = joining ]; then
    start 2 && sleep 1 && control 2 ovsdb-server/compact
    wait $!
    echo "the server ended with $?"
    exit
fi
start 1 && sleep 1 && start 2 && start 3 && sleep 3
if [ "$1" = leader ]; then
    leader=$(cat 1.pid) && control 1 cluster/failure-test stop-raft-rpc > /dev/null && kill -STOP "$leader" && sleep 5
    echo "writes to server 2: $(write 1 2)"
    kill -CONT "$leader"
    echo "server 1 has $(ask 1 '["db", {"op": "select", "table": "t", "where": []}]')"
    echo "and says $(ask 1 '["_Server", {"op": "select", "table": "Database", "where": [["name", "==", "db"]], "columns": ["leader", "connected"]}]')"
    exit
fi
[ "$1" = none ] || cat /dev/zero > 3/filler
echo "writes: $(write 10)"
rm -f 3/filler
echo "writes when there is room: $(write 10)"
sleep 1
control 3 cluster/status db | grep -E '^(Status|Role|Entries)'
[ "$1" = compact ] && control 3 ovsdb-server/compact
echo 'the follower restarts'
control 3 exit && wait $! && start 3 && sleep 2
grep -o 'error reading record.*' 3.log || control 3 cluster/status db | grep Status
