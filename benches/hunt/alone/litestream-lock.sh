# Litestream with default settings, and an application that commits 3,000 rows. Nothing fails. Needs `unshare`.
#
#     early    `litestream sync -wait` is called before Litestream has looked at the database
#     busy     it is called two seconds later, and after each of the first 1,200 rows
#     late     it is called two seconds later
[ $$ = 1 ] || exec unshare --map-root-user --mount --pid --fork --kill-child --mount-proc sh "$0" "$@"
mount -t tmpfs none /mnt && cd /mnt || exit
cat > config << END
socket: { enabled: true, path: /mnt/control }
dbs: [{ path: /mnt/db, replica: { path: /mnt/replica } }]
END
litestream version
python3 - "$1" << 'END'
import os, sqlite3, subprocess, sys, time
def sync():
    subprocess.run("litestream sync -wait -socket control /mnt/db".split(), check=True, stdout=subprocess.DEVNULL)
db = sqlite3.connect("db", isolation_level=None)
db.executescript("pragma journal_mode = wal; pragma busy_timeout = 5000; create table t (v)")
litestream = subprocess.Popen("litestream replicate -config config".split(), stdout=open("log", "w"))
while not os.path.exists("control"):
    time.sleep(0.01)
time.sleep(0 if sys.argv[1] == "early" else 2)
sync()
for row in range(3000):
    db.execute("insert into t values (randomblob(1000))")
    sync() if sys.argv[1] == "busy" and row < 1200 else time.sleep(0.002)
sync()
print("`sync -wait` succeeded; errors in the log:", open("log").read().count("ERROR"))
# Readers of SQLite lock one of the bytes 123 to 127 of db-shm.
locks = [line.split() for line in open("/proc/locks")]
print("Litestream holds its read lock:", any(int(it[4]) == litestream.pid and 123 <= int(it[6]) <= 127 for it in locks))
END
litestream restore -config config -o copy /mnt/db | sed 's/.*error=/the restore fails: /'
for file in db copy; do
    [ -e $file ] && python3 -c "import sqlite3; print('$file has', *sqlite3.connect('$file').execute('select count(*) from t').fetchone(), 'rows')"
done 2>&1 | grep -v '^ \|^Traceback'
