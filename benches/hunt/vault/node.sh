# Starts a server of Vault with its own Raft, which takes snapshots often, and unseals it. n1 sets the cluster up.
cat > "$CHAOS_SHARED/$CHAOS_ID.hcl" << END
api_addr = "http://$CHAOS_IP:$CHAOS_PORT"
cluster_addr = "https://$CHAOS_IP:$CHAOS_PEER_PORT"
disable_mlock = true
listener "tcp" { address = "$CHAOS_IP:$CHAOS_PORT", tls_disable = true }
storage "raft" {
    path = "$CHAOS_DATA", node_id = "$CHAOS_ID", performance_multiplier = 1
    snapshot_threshold = 20, snapshot_interval = "1s", trailing_logs = 10
    retry_join { leader_api_addr = "http://${CHAOS_IPS%%,*}:$CHAOS_PORT" }
}
END
python3 -m benches.hunt.vault.operator &
VAULT_RAFT_INITIAL_MMAP_SIZE=0 exec vault server -config "$CHAOS_SHARED/$CHAOS_ID.hcl"
