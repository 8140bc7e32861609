#!/bin/sh
# Starts a member of etcd, with further flags from its arguments and from the file `flags`.
# shellcheck disable=SC2046 # The file has several words.
exec etcd --name "$CHAOS_ID" --data-dir "$CHAOS_DATA/etcd" --enable-v2 --strict-reconfig-check=false \
    --listen-client-urls "http://$CHAOS_IP:$CHAOS_PORT" --advertise-client-urls "http://$CHAOS_IP:$CHAOS_PORT" \
    --listen-peer-urls "http://$CHAOS_IP:2380" --initial-advertise-peer-urls "http://$CHAOS_IP:2380" \
    --initial-cluster "$CHAOS_CLUSTER" "$@" $(cat "$CHAOS_DATA/flags" 2>/dev/null)
