# Starts SQLite with Litestream, which compacts often. The replica is on a drive that never fails, like a bucket.
# A node without a database restores it.
set -e
cat > "$CHAOS_SHARED/config" << END
socket: { enabled: true, path: $CHAOS_SHARED/control }
levels: [interval: 1s, interval: 3s]
logging: { level: warn }
dbs:
  - { path: $CHAOS_DATA/db, replica: { path: $CHAOS_SHARED/replica } }
END
rm -f "$CHAOS_SHARED/control"
litestream restore -config "$CHAOS_SHARED/config" -if-db-not-exists -if-replica-exists "$CHAOS_DATA/db"
exec litestream replicate -config "$CHAOS_SHARED/config" -exec "python3 -m benches.hunt.embedded.node litestream"
