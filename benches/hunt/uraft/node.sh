#!/bin/sh
# Starts uRaft with its default timeouts, and with the stand-in for its helper that is in this folder.
{
    for ip in $CHAOS_CLUSTER; do echo "URAFT_NODE_ADDRESS = $ip"; done
    echo "URAFT_ID = $CHAOS_INDEX"
    printf '%s\n' 'URAFT_FLOATING_IP = 127.0.0.1' 'URAFT_FLOATING_IFACE = lo' 'URAFT_FLOATING_IP_CHECK_PERIOD = 0'
} > "$TMPDIR/uraft.cfg"
PATH=$PWD/benches/hunt/uraft:$PATH exec saunafs-uraft -c "$TMPDIR/uraft.cfg"
