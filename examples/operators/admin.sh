#!/bin/sh
# What an operator does to the member at CHAOS_IP.
set -e
ctl() { ETCDCTL_API=3 "$NEW/bin/etcdctl" --command-timeout 3s "$@"; }
here() { ctl --endpoints "$CHAOS_IP:$CHAOS_PORT" "$@"; }
peers() { ctl --endpoints "$CHAOS_PEERS_2" "$@"; }

remove() {
    members=$(peers member list)
    id=$(echo "$members" | grep "//$CHAOS_IP:2380" | cut -d, -f1)
    [ -z "$id" ] || peers member remove "$id"
}

case $1 in
compact)
    here compact "$(here endpoint status -w fields | sed -n 's/^"Revision" : //p')"
    here defrag
    ;;
backup) here snapshot save "$CHAOS_SHARED/backup-$CHAOS_ID" ;;
transfer) here move-leader "$(here member list | grep -v "//$CHAOS_IP:2380" | head -1 | cut -d, -f1)" ;;
remove) remove ;;
add)
    # `remove`, or an earlier attempt, may have got only half-way.
    remove
    rm -rf "$CHAOS_DATA/etcd"
    added=$(peers member add "$CHAOS_ID" --peer-urls "http://$CHAOS_IP:2380")
    echo "$added" | sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"/--initial-cluster-state existing --initial-cluster \1/p' >"$CHAOS_DATA/flags"
    ;;
esac
