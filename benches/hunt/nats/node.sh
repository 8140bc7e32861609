# Starts a server of NATS that syncs each write. The arguments are the kind of its stream, and the program.
# A stream that vanished must not be made again, but a kill may interrupt its creation.
if [ "$CHAOS_ID" = n1 ] && [ ! -e "$CHAOS_SHARED/created" ]; then
    python3 -m benches.hunt.nats.client "$1" create && touch "$CHAOS_SHARED/created" &
fi
cat > "$CHAOS_SHARED/$CHAOS_ID.conf" << END
server_name: $CHAOS_ID
listen: $CHAOS_IP:$CHAOS_PORT
jetstream { store_dir: "$CHAOS_DATA", sync_interval: always, max_file_store: 500MB }
cluster { name: chaos, listen: $CHAOS_IP:6222, routes: [$(echo "$CHAOS_IPS" | sed 's|[0-9.]\+|"nats://&:6222"|g')] }
END
exec "${2:-nats-server}" --config "$CHAOS_SHARED/$CHAOS_ID.conf"
