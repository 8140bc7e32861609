#!/bin/bash
# A READ COMMITTED cursor of Firebird returns the uncommitted blob of another row. Run it in the repository's root.
# With the argument `control`, the reader has a snapshot transaction.
folder=$(mktemp -d) || exit
export CHAOS_SHARED=$folder CHAOS_DATA=$folder TMPDIR=$folder CHAOS_PORT=13050 CHAOS_IP=127.0.0.1
sh benches/hunt/firebird/node.sh > "$folder/log" 2>&1 &
trap 'kill $!; wait; rm -r "$folder"' EXIT
until (: < /dev/tcp/127.0.0.1/13050) 2> /dev/null; do kill -0 $! && sleep 0.2 || exit; done
python3 - "$@" << 'END'
import sys, time, firebirdsql
reader, writer = (firebirdsql.connect(host="127.0.0.1", port=13050, database="kv", user="sysdba", password="test", wire_crypt=False) for _ in "rw")
if sys.argv[1:] == ["control"]:
    reader.set_isolation_level(firebirdsql.ISOLATION_LEVEL_SNAPSHOT)
def put(key, value):
    writer.cursor().execute("update or insert into kv values (?, ?)", (key, value))
put("a", "first of a")
put("b", "first of b")
writer.commit()
cursor = reader.cursor()
cursor.execute("select k, v from kv order by k")
print(cursor.fetchone())
for value in "second of b", "third of b":
    put("b", value)
    writer.commit()
put("c", "c, which is never committed")
print(cursor.fetchone())
writer.rollback()
END
