#!/bin/sh
# A database in WAL mode on ext4, whose disk fails writes to new blocks during one checkpoint. Needs root: see thin.sh.
#
#     turso | sqlite3    the module of Python
#     none               as a second argument: nothing fails
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/thin.sh"
python3 -u - "$1" "$2" << 'END'
import importlib, os, sys
execute = importlib.import_module(sys.argv[1]).connect("live/db", isolation_level=None).execute
def checkpoint():
    try:
        print("checkpoint:", execute("pragma wal_checkpoint(truncate)").fetchall())
    except Exception as error:
        print(f"checkpoint: {error!r}")
for statement in "pragma journal_mode = wal", "pragma synchronous = full", "create table t (v)":
    execute(statement).fetchall()
for _ in range(100):
    execute("insert into t values (?)", ("x" * 3000,)).fetchall()
print("100 rows are committed")
if sys.argv[2] != "none":
    os.system("cat /dev/zero > filler 2> /dev/null")
checkpoint()
os.system("rm -f filler")
checkpoint()
os._exit(0)
END
remount
python3 -c "import $1; print($1.connect('live/db').execute('select count(*) from t').fetchall())" 2>&1 | tail -n 1
