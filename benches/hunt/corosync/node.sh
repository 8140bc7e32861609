#!/bin/sh
# Starts Corosync with knet and votequorum. It needs a mount namespace, because the path of its lock file is fixed.
mount -t tmpfs none /run && mount -t tmpfs none /dev/shm || exit
{
    printf '%s\n' 'totem {' 'version: 2' 'cluster_name: hunt' '}' 'quorum {' 'provider: corosync_votequorum' '}'
    printf '%s\n' 'system {' "state_dir: $CHAOS_DATA" 'sched_rr: no' 'move_to_root_cgroup: no' '}'
    printf '%s\n' 'logging {' 'to_stderr: yes' 'to_syslog: no' '}' 'nodelist {'
    for ip in $(echo "$CHAOS_IPS" | tr , ' '); do
        printf '%s\n' 'node {' "nodeid: $((id += 1))" "ring0_addr: $ip" '}'
    done
    echo '}'
} > /run/corosync.conf
exec corosync -f -c /run/corosync.conf
