# shellcheck shell=sh
# Starts one of three masters of Redis Cluster. n1 forms the cluster, and begins to move the slots of the keys that it
# has to n2. So it responds to each new key with ASK.
cd "$CHAOS_DATA" || exit
# shellcheck disable=SC2046 # Each address becomes an argument.
set -- $(echo "$CHAOS_CLUSTER" | tr , ' ')
at() { address=$1; shift; redis-cli -h "${address%:*}" -p "$CHAOS_PORT" "$@"; }
(
    if [ "$CHAOS_ID" = n1 ]; then
        until redis-cli --cluster create "$@" --cluster-yes >/dev/null 2>&1; do sleep 0.1; done
        for key in $(seq 0 9); do
            slot=$(at "$1" cluster keyslot "k$key")
            at "$2" cluster setslot "$slot" importing "$(at "$1" cluster myid)"
            at "$1" cluster setslot "$slot" migrating "$(at "$2" cluster myid)"
        done
    fi
    until at 127.0.0.1 cluster info | grep -q state:ok; do sleep 0.1; done
    echo joined
) 2>/dev/null &
exec redis-server --port "$CHAOS_PORT" --protected-mode no --cluster-enabled yes
