# Starts a server of a clustered OVSDB that compacts its log often.
# A server without files that was there before kicks its old self out, and joins anew, as ovsdb(7) says.
export OVS_RUNDIR=$CHAOS_DATA
self=tcp:$CHAOS_IP:$CHAOS_PEER_PORT
others=$(echo "$CHAOS_IPS" | tr , '\n' | grep -vxF "$CHAOS_IP")
control() {
    server=$1 && shift && ovs-appctl --timeout 5 --target "$CHAOS_SHARED/$server" "$@"
}
if mkdir "$CHAOS_SHARED/$CHAOS_ID" 2> /dev/null && [ "$CHAOS_ID" = n1 ]; then
    ovsdb-tool --election-timer 300 create-cluster "$CHAOS_DATA/db" benches/hunt/ovsdb/schema.json "$self"
elif [ ! -e "$CHAOS_DATA/db" ]; then
    while [ -e "$CHAOS_SHARED/$CHAOS_IP" ]; do
        for other in $others; do
            # A follower may not have heard of the old self.
            control "$other" cluster/status db | grep -q 'Role: leader' || continue
            control "$other" cluster/kick db "$self" 2>&1 | grep 'unknown server' && rm -f "$CHAOS_SHARED/$CHAOS_IP"
        done
        sleep 0.2
    done
    ovsdb-tool join-cluster "$CHAOS_DATA/db" db "$self" $(echo "$others" | sed "s/.*/tcp:&:$CHAOS_PEER_PORT/")
fi
compact() {
    # A server that is told to compact while it joins crashes.
    until control "$CHAOS_IP" cluster/status db 2> /dev/null | grep 'Status: cluster member'; do sleep 0.3; done
    while sleep "$(shuf -n 1 -i 500-4000)e-3"; do control "$CHAOS_IP" ovsdb-server/compact; done
}
compact &
exec ovsdb-server --remote "ptcp:$CHAOS_PORT" --unixctl "$CHAOS_SHARED/$CHAOS_IP" -vsyslog:off "$CHAOS_DATA/db"
