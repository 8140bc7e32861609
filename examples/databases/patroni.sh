# Starts PostgreSQL under Patroni. The argument says whether a commit waits for a replica: false, true or quorum.
PATH=$PATH:$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
cd "$CHAOS_DATA"
[ "$1" = false ] && strict=false || strict=true
cat > patroni.yaml << END
scope: chaos
name: $CHAOS_ID
etcd3: { host: "$CHAOS_ETCD_IPS:2379" }
restapi: { listen: "$CHAOS_IP:8008", connect_address: "$CHAOS_IP:8008" }
watchdog: { mode: "off" }
bootstrap:
  dcs: { ttl: 5, loop_wait: 1, retry_timeout: 2, synchronous_mode: $1, synchronous_mode_strict: $strict }
  initdb: [no-sync, wal-segsize: "1"]
postgresql:
  listen: $CHAOS_IP:$CHAOS_PORT
  connect_address: $CHAOS_IP:$CHAOS_PORT
  data_dir: $PWD/db
  authentication: { superuser: { username: postgres }, replication: { username: replica } }
  pg_hba: [host all all all trust, host replication all all trust]
  parameters: { unix_socket_directories: "", shared_buffers: 8MB }
  basebackup: { checkpoint: fast }
  use_pg_rewind: true
END
exec patroni patroni.yaml
