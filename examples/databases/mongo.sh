# Starts a member of a replica set of MongoDB.
if [ "$CHAOS_ID" = n1 ] && mkdir "$CHAOS_SHARED/begun" 2> /dev/null; then
    /usr/bin/python3 examples/databases/mongo.py initiate &
fi
exec mongod --replSet chaos --dbpath "$CHAOS_DATA" --bind_ip "$CHAOS_IP" --port "$CHAOS_PORT" --nounixsocket \
    --oplogSize 16 --wiredTigerCacheSizeGB 0.25 --quiet --setParameter diagnosticDataCollectionEnabled=false
