#!/bin/bash
# Starts Redis and its Sentinel. The arguments are the addresses or host names of this node and of the first master.
cd "$CHAOS_DATA" || exit
if [ ! -s sentinel.conf ]; then
    printf '%s\n' "protected-mode no" "replica-announce-ip $1" > redis.conf
    [ "$1" = "$2" ] || echo "replicaof $2 6379" >> redis.conf
    # The timeouts are those of Sentinel's tutorial.
    printf 'sentinel %s\n' "resolve-hostnames yes" "announce-hostnames yes" "announce-ip $1" "monitor main $2 6379 2" \
        "down-after-milliseconds main 5000" "failover-timeout main 60000" > sentinel.conf
    sync ./*.conf .
fi
redis-server redis.conf &
redis-server sentinel.conf --sentinel &
wait -n
