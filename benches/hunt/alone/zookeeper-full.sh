# Three servers of ZooKeeper with default settings, in a network and on a small disk of their own. Needs `unshare` and `ip`.
#
#     log      the disk is full for a moment
#     epoch    one write of `acceptedEpoch` fails on the leader
#     none     nothing fails
[ $$ = 1 ] || exec unshare --map-root-user --mount --net --pid --fork --kill-child --mount-proc sh "$0" "$@"
ip link set lo up && mount -t tmpfs none /mnt && cd /mnt && mkdir disk && mount -t tmpfs -o size=4m none disk || exit
jars=$(echo "$PATH:/usr/share/java" | sed 's|[^:]\+|&/zookeeper-jute.jar:&/zookeeper.jar|g')
java="java -XX:TieredStopAtLevel=1 -XX:-UsePerfData -cp $jars:/usr/share/java/slf4j-simple.jar:/usr/share/java/commons-cli.jar org.apache.zookeeper"
start() {
    for id; do
        mkdir -p disk/$id && echo $id > disk/$id/myid
        printf '%s\n' dataDir=/mnt/disk/$id clientPort=218$id tickTime=1000 initLimit=5 syncLimit=5 admin.enableServer=false \
            server.1=127.0.0.1:2881:3881 server.2=127.0.0.1:2882:3882 server.3=127.0.0.1:2883:3883 > $id.cfg
        $java.server.quorum.QuorumPeerMain ./$id.cfg >> $id.log 2>&1 &
        servers="$servers $!"
    done
}
stop() { kill $servers; wait; servers=; }
ask() { timeout 15 $java.ZooKeeperMain -server 127.0.0.1:2181 "$@" 2>&1 | grep -E '^(Created|\[.*zookeeper\]$)'; }
await() { for _ in 1 2 3 4 5 6; do ask ls / && return; sleep 2; done; }
$java.version.VersionInfoMain
if [ "$1" = epoch ]; then
    start 3
    until grep -qs LOOKING 3.log; do sleep 1; done
    # ZooKeeper deletes this file when a write to it fails.
    ln -s /dev/full disk/3/version-2/acceptedEpoch.tmp
    start 1 2 && await
    grep '' disk/3/version-2/*Epoch
    stop && start 3 && sleep 10
else
    start 1 2 3 && await && ask create /before
    [ "$1" = log ] && cat /dev/zero > disk/filler
    ask create /during "$(printf %5000s x)"
    rm -f disk/filler
    await && ask create /after
    echo 'all servers restart'
    stop && start 1 2 3 && await
    echo "logs that hold /after: $(for id in 1 2 3; do head -c 99999 disk/$id/version-2/log.100000001 | grep -a -l /after; done | wc -l)"
fi
grep -A 1 'Unable to load database' ?.log
