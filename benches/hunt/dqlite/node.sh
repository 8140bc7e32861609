# Starts the key/value store that comes with go-dqlite.
[ "$CHAOS_ID" = n1 ] || set -- --join "${CHAOS_IPS%%,*}:$CHAOS_PEER_PORT"
exec dqlite-demo --api "$CHAOS_IP:$CHAOS_PORT" --db "$CHAOS_IP:$CHAOS_PEER_PORT" --dir "$CHAOS_DATA" --verbose "$@"
