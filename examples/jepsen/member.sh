#!/bin/sh
# `remove` removes this node from the cluster, if it is a member. `add` adds it, and prints the flags for its start.
set -e
ctl() { etcdctl --command-timeout 2s --endpoints "$CHAOS_PEERS_2" "$@"; }
if [ "$1" = remove ]; then
    members=$(ctl member list)
    id=$(echo "$members" | grep "//$CHAOS_IP:2380" | cut -d, -f1)
    [ -z "$id" ] || ctl member remove "$id"
else
    added=$(ctl member add "$CHAOS_ID" --peer-urls "http://$CHAOS_IP:2380")
    echo "$added" | sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"/--initial-cluster-state existing --initial-cluster \1/p'
fi
