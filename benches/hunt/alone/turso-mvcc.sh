# Turso with MVCC and default settings. A transaction moves 10 from a to b. Needs `strace`.
#
#     sync     the sync of its commit fails, and a checkpoint follows
#     write    the same, but another commit comes before the checkpoint
#     none     nothing fails
folder=$(mktemp -d) && trap 'rm -r "$folder"' EXIT && cd "$folder" || exit
cat > sql.py << 'END'
import sys, turso
connection = turso.connect("db", isolation_level=None)
for statement in filter(None, sys.argv[1:]):
    try:
        rows = connection.execute(statement).fetchall()
        if statement.startswith("select"):
            print(rows)
    except Exception as error:
        print(f"{statement}: {error!r}")
connection.close()
END
fault= write= show='select * from accounts order by name' checkpoint='pragma wal_checkpoint(truncate)'
[ "$1" = none ] || fault="strace -o trace -P $(pwd -P)/db.db-log -e inject=fsync:error=EIO:when=1"
[ "$1" = write ] && write='insert into other values (1)'
python3 sql.py 'pragma journal_mode = mvcc' 'create table other (x)' 'create table accounts (name, balance)' \
    "insert into accounts values ('a', 100)"
$fault python3 sql.py begin 'update accounts set balance = 90' "insert into accounts values ('b', 10)" commit \
    "$write" "$checkpoint" "update accounts set name = 'c' where name = 'b'" "$show"
echo 'the program restarts'
python3 sql.py "$show"
