#!/bin/sh
# Embedded SurrealDB on ext4, whose disk fails writes to new blocks during one commit. Needs root: see thin.sh.
#
#     continue    the program goes on after the error
#     none        nothing fails
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/thin.sh"
cat > store.py << 'END'
import os, sys, surrealdb
database = surrealdb.Surreal("surrealkv://live/db")
database.connect()
database.use("test", "test")
def put(table, number):
    database.query(f"create {table}:{number} set v = $v", {"v": os.urandom(5000).hex()})[0]["v"]
if sys.argv[1] == "count":
    print({table: len(database.query(f"select id from {table}")) for table in ("before", "after")})
    sys.exit()
put("before", 0)
put("after", 0)
if sys.argv[1] != "none":
    os.system("cat /dev/zero > filler 2> /dev/null")
    try:
        put("during", 0)
    except Exception as error:
        print("a commit fails:", str(error).rpartition("message=")[2])
    os.remove("filler")
for number in range(1, 100):
    put("after", number)
print("99 more commits succeeded, and the process ends without closing", flush=True)
os._exit(0)
END
SURREAL_SYNC_DATA=true python3 store.py "$1" && remount && python3 store.py count 2>&1 | tail -n 1
