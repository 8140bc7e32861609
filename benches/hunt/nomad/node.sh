# Starts a server of Nomad that takes snapshots often, and keeps little of its log.
cat > "$CHAOS_SHARED/$CHAOS_ID.hcl" << END
name = "$CHAOS_ID"
data_dir = "$CHAOS_DATA"
bind_addr = "$CHAOS_IP"
disable_update_check = true
ports { http = $CHAOS_PORT }
consul { server_auto_join = false, auto_advertise = false }
server {
  enabled = true, bootstrap_expect = 3, num_schedulers = 1
  raft_snapshot_threshold = 20, raft_snapshot_interval = "1s", raft_trailing_logs = 10
  server_join { retry_join = [$(echo "$CHAOS_IPS" | sed 's/[0-9.]\+/"&"/g')], retry_interval = "200ms" }
}
END
exec nomad agent -config "$CHAOS_SHARED/$CHAOS_ID.hcl"
