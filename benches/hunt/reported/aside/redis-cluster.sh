#!/bin/bash
# Starts a node of a Redis Cluster. At its first start, the first node forms three shards with one replica each.
cd "$CHAOS_DATA" || exit
if [ "$CHAOS_NUMBER" = 1 ] && mkdir "$CHAOS_SHARED/formed" 2> /dev/null; then
    IFS=, read -ra nodes <<< "$CHAOS_CLUSTER"
    until redis-cli --cluster create "${nodes[@]}" --cluster-replicas 1 --cluster-yes; do sleep 0.1; done &
fi
exec redis-server --port "$CHAOS_PORT" --protected-mode no --cluster-enabled yes --cluster-announce-ip "$CHAOS_IP"
