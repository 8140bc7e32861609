#!/bin/bash
# Starts a member of an etcd cluster that consists of all nodes of its role.
members=
for ip in ${CHAOS_IPS//,/ }; do members+=,$ip=http://$ip:2380; done
exec etcd --name "$CHAOS_IP" --data-dir "$CHAOS_DATA/etcd" --initial-cluster "${members#,}" \
    --listen-client-urls "http://$CHAOS_IP:2379" --advertise-client-urls "http://$CHAOS_IP:2379" \
    --listen-peer-urls "http://$CHAOS_IP:2380" --initial-advertise-peer-urls "http://$CHAOS_IP:2380"
