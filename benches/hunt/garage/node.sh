# Starts a server of Garage with both of its settings for syncs. The argument is its engine for metadata. n1 sets the cluster up.
count=$(echo "$CHAOS_IPS" | tr , '\n' | wc -l)
export GARAGE_CONFIG_FILE="$CHAOS_SHARED/$CHAOS_ID.toml" NO_COLOR=1
cat > "$GARAGE_CONFIG_FILE" << END
metadata_dir = "$CHAOS_DATA/meta"
data_dir = "$CHAOS_DATA/data"
metadata_fsync = true
data_fsync = true
db_engine = "$1"
lmdb_map_size = "256M"
replication_factor = $count
rpc_bind_addr = "$CHAOS_IP:$CHAOS_PEER_PORT"
rpc_public_addr = "$CHAOS_IP:$CHAOS_PEER_PORT"
bootstrap_peers = [$(cat "$CHAOS_SHARED"/*.id 2> /dev/null | sed 's/.*/"&",/')]
rpc_secret = "$(printf %064d 0)"
s3_api = { api_bind_addr = "$CHAOS_IP:$CHAOS_PORT", s3_region = "here" }
END
again() {
    until "$@"; do sleep 0.2; done
}
set_up() {
    again garage node id --quiet > "$CHAOS_SHARED/$CHAOS_ID.id"
    [ "$CHAOS_ID" = n1 ] || return
    for node in $(seq -f "$CHAOS_SHARED/n%g.id" "$count"); do
        again test -s "$node"
        [ "$node" = "$CHAOS_SHARED/n1.id" ] || again garage node connect "$(cat "$node")"
        again garage layout assign --zone "${node##*/}" --capacity 1G "$(cut -d @ -f 1 "$node")"
    done
    key=GK$(printf %024d 0)
    garage layout apply --version 1
    again garage key import --yes "$key" "$(printf %064d 0)"
    again garage bucket create bucket
    again garage bucket allow --read --write --key "$key" bucket
}
[ -e "$CHAOS_SHARED/$CHAOS_ID.id" ] || set_up > /dev/null 2>&1 &
RUST_LOG=garage=info,garage_api_common=warn exec garage server
