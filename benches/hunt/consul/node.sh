# Starts a server of Consul that takes snapshots often, and keeps little of its log.
# It joins only the others: a join to itself would succeed during a partition, and end the retries.
joins=$(echo "$CHAOS_IPS" | tr , '\n' | grep -vxF "$CHAOS_IP" | sed 's/^/-retry-join /')
exec consul agent -server -bootstrap-expect 3 -node "$CHAOS_ID" -data-dir "$CHAOS_DATA" -bind "$CHAOS_IP" \
    -client "$CHAOS_IP" -http-port "$CHAOS_PORT" $joins \
    -retry-interval 200ms -hcl 'disable_update_check = true, performance { raft_multiplier = 1 }' \
    -hcl 'raft_snapshot_threshold = 20, raft_snapshot_interval = "1s", raft_trailing_logs = 10'
