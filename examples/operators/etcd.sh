#!/bin/sh
# Starts a member of etcd from this installation. A member that joins finds further flags in the file `flags`.
# shellcheck disable=SC2046 # The file has several words.
exec "$1/bin/etcd" --name "$CHAOS_ID" --data-dir "$CHAOS_DATA/etcd" \
    --listen-client-urls "http://$CHAOS_IP:$CHAOS_PORT" --advertise-client-urls "http://$CHAOS_IP:$CHAOS_PORT" \
    --listen-peer-urls "http://$CHAOS_IP:2380" --initial-advertise-peer-urls "http://$CHAOS_IP:2380" \
    --initial-cluster "$CHAOS_CLUSTER" $(cat "$CHAOS_DATA/flags" 2>/dev/null)
