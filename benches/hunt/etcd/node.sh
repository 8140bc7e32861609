# Starts a member of etcd that takes snapshots and compacts often. The argument is the program.
# A member without files that was there before takes the place of its old self, as the manual of etcd says.
state=new
if ! mkdir "$CHAOS_SHARED/$CHAOS_ID" 2> /dev/null && [ ! -d "$CHAOS_DATA/etcd/member/wal" ]; then
    python3 -m benches.hunt.etcd.replace
    state=existing
fi
cluster=$(echo "$CHAOS_IPS" | sed 's|[0-9.]\+|&=http://&:2380|g')
clients=http://$CHAOS_IP:$CHAOS_PORT
exec "${1:-etcd}" --name "$CHAOS_IP" --data-dir "$CHAOS_DATA/etcd" --heartbeat-interval 50 --election-timeout 500 \
    --listen-client-urls "$clients" --advertise-client-urls "$clients" \
    --listen-peer-urls "http://$CHAOS_IP:2380" --initial-advertise-peer-urls "http://$CHAOS_IP:2380" \
    --initial-cluster "$cluster" --initial-cluster-state $state --snapshot-count 30
