#!/bin/bash
# Runs a command on a Slurm cluster of this machine alone, for tests: a controller and two nodes with
# one CPU each, in a network namespace that has only loopback. Needs root and the Debian packages slurm-wlm and munge.
#
#     tests/slurm/cluster.sh chaos run workloads/raft-kv.yaml -n 100 --sim --on slurm --shards 4
#
# All its files are in a folder of its own, which $SLURM_TEST names for the command, and its daemons end
# with it. `$SLURM_TEST/kill node2` lets a node die with everything on it.
set -euo pipefail

if [ "${1:-}" != --inside ]; then
    SLURM_TEST=$(mktemp -d /tmp/slurm-test.XXXXXX)
    export SLURM_TEST
    trap 'rm -rf "$SLURM_TEST"' EXIT
    # All processes of a PID namespace exit with its first one.
    unshare --net --pid --kill-child --mount-proc "$0" --inside "$@"
    exit
fi
shift
ip link set lo up
# With only 127.0.0.1, `getaddrinfo` gives Slurm no IPv4 address at all.
ip address add 127.0.0.2/8 dev lo
here=$SLURM_TEST
chmod 755 "$here"
host=$(hostname -s)
port=6817

install -d -o munge -g munge -m 755 "$here/munge"
dd if=/dev/urandom of="$here/munge/key" bs=1024 count=1 status=none
chown munge:munge "$here/munge/key"
chmod 400 "$here/munge/key"
mkdir -p "$here"/{state,spool1,spool2}
cat > "$here/slurm.conf" <<CONF
ClusterName=test
SlurmctldHost=$host(127.0.0.1)
SlurmctldPort=$port
SlurmUser=root
AuthType=auth/munge
AuthInfo=socket=$here/munge/socket
CredType=cred/munge
StateSaveLocation=$here/state
SlurmctldPidFile=$here/slurmctld.pid
SlurmdPidFile=$here/%n.pid
SlurmdSpoolDir=$here/spool-%n
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
ReturnToService=2
SlurmdTimeout=10
MinJobAge=30
SchedulerParameters=sched_min_interval=100000,batch_sched_delay=0,sched_interval=2
NodeName=node1 NodeHostname=$host NodeAddr=127.0.0.1 Port=$((port + 1)) CPUs=1
NodeName=node2 NodeHostname=$host NodeAddr=127.0.0.1 Port=$((port + 2)) CPUs=1
PartitionName=test Nodes=node1,node2 Default=YES State=UP
CONF
cat > "$here/kill" <<'KILL'
#!/bin/bash
here=$(dirname "$0")
kill -9 "$(cat "$here/$1.pid")"
for process in /proc/[0-9]*; do
    tr '\0' '\n' < "$process/environ" 2>/dev/null | grep -qx "SLURMD_NODENAME=$1" || continue
    tr '\0' '\n' < "$process/environ" | grep -qx "SLURM_CONF=$here/slurm.conf" || continue
    kill -9 "${process#/proc/}"
done
KILL
chmod +x "$here/kill"
export SLURM_CONF="$here/slurm.conf"

setpriv --reuid munge --regid munge --clear-groups munged --foreground --force \
    --socket "$here/munge/socket" --key-file "$here/munge/key" --pid-file "$here/munge/pid" \
    --log-file "$here/munge/log" --seed-file "$here/munge/seed" 2> "$here/munged.log" &
slurmctld -D -i > "$here/slurmctld.log" 2>&1 &
for node in node1 node2; do
    slurmd -D -N "$node" > "$here/$node.log" 2>&1 &
    echo $! > "$here/$node.pid"
done

for _ in $(seq 100); do
    [ "$(sinfo --noheader --format=%T 2>/dev/null)" = idle ] && break
    sleep 0.2
done
if [ "$(sinfo --noheader --format=%T)" != idle ]; then
    tail -n 20 "$here"/*.log >&2
    exit 69
fi
"$@"
