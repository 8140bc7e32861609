#!/bin/bash
# Starts Redis and its Sentinel, which keep their roles in their configuration files. The first node begins as the master.
cd "$CHAOS_DATA" || exit
master=${CHAOS_IPS%%,*}
if [ ! -s sentinel.conf ]; then
    echo "protected-mode no" > redis.conf
    [ "$CHAOS_IP" = "$master" ] || echo "replicaof $master 6379" >> redis.conf
    echo "sentinel monitor main $master 6379 2" > sentinel.conf
fi
redis-server redis.conf &
redis-server sentinel.conf --sentinel &
wait -n
