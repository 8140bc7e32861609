# Starts a node of RabbitMQ whose log turns over often. Its settings are not on the disk that fails.
# The argument is the number of entries in a segment.
own=$CHAOS_SHARED/$CHAOS_ID
mkdir -p "$own"
cat > "$own/rabbitmq.conf" << END
listeners.tcp.default = $CHAOS_PORT
loopback_users = none
log.connection.level = error
raft.wal_max_entries = 100
raft.segment_max_entries = ${1:-64}
cluster_formation.peer_discovery_backend = classic_config
$(echo "$CHAOS_IPS" | tr , '\n' | awk '{ print "cluster_formation.classic_config.nodes." NR " = rabbit@" $0 }')
END
export HOME="$own" LANG=C.UTF-8 ERL_CRASH_DUMP_BYTES=0 RABBITMQ_LOGS=- RABBITMQ_LOG_BASE="$own" \
    RABBITMQ_NODENAME="rabbit@$CHAOS_IP" RABBITMQ_USE_LONGNAME=true RABBITMQ_MNESIA_BASE="$CHAOS_DATA" \
    RABBITMQ_CONF_ENV_FILE="$own/none" RABBITMQ_CONFIG_FILE="$own/rabbitmq.conf" RABBITMQ_ENABLED_PLUGINS_FILE="$own/plugins" \
    RABBITMQ_SERVER_ERL_ARGS='+S 1:1 +SDcpu 1:1 +SDio 2 +sbwt none +sbwtdcpu none +sbwtdio none +P 8192 +Q 1024 -setcookie chaos'
exec rabbitmq-server
