#!/bin/sh
# Starts a node of Restate with all roles. Logs and partitions have two replicas, and n1 provisions the cluster.
# No option turns its check for a newer release off, so that host name resolves to the node itself.
(cat /etc/hosts && echo 127.0.0.1 api.github.com) > "$TMPDIR/hosts" && mount --bind "$TMPDIR/hosts" /etc/hosts || exit
cat > "$TMPDIR/restate.toml" << END || exit
node-name = "$CHAOS_ID"
base-dir = "$CHAOS_DATA"
advertised-address = "http://$CHAOS_IP:5122"
bind-ip = "0.0.0.0"
listen-mode = "tcp"
auto-provision = $([ "$CHAOS_NUMBER" = 1 ] && echo true || echo false)
default-replication = 2
default-num-partitions = 1
disable-telemetry = true
log-format = "compact"
rocksdb-total-memory-size = "256 MiB"
[metadata-client]
addresses = ["http://$(echo "$CHAOS_IPS" | sed 's|,|:5122", "http://|g'):5122"]
END
exec restate-server --no-logo --config-file "$TMPDIR/restate.toml"
