# shellcheck shell=sh
# Kills rocksdict while it opens an existing database. It needs strace.
cd "$(mktemp -d)" || exit
open='from rocksdict import Rdict; db = Rdict("db")'
python3 -c "$open; db['key'] = 'value'; db.close()"
cp db/rocksdict-config.json .
strace -f -qq -o /dev/null -P "$PWD/db/rocksdict-config.json" -e inject=write:signal=KILL python3 -c "$open"
echo "the configuration has $(wc -c < db/rocksdict-config.json) bytes"
python3 -c "$open; print(db['key'])" 2>&1 | tail -n 1
cp rocksdict-config.json db
python3 -c "$open; print('with the old configuration:', db['key'])"
