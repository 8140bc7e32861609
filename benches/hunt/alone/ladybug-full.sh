# Ladybug with default settings, on a small disk of its own. Needs `unshare`.
#
#     large         the disk is full for one commit of 5,000 bytes
#     small         the same with 100 bytes
#     checkpoint    as `large`, with a checkpoint when there is room again
#     none          nothing fails
[ $$ = 1 ] || exec unshare --map-root-user --mount --pid --fork --kill-child --mount-proc sh "$0" "$@"
mount -t tmpfs -o size=8m none /mnt && cd /mnt || exit
timeout 10 python3 -u - "$1" << 'END'
import ladybug, os, sys
mode = sys.argv[1]
print("Ladybug", ladybug.__version__)
execute = ladybug.Connection(ladybug.Database("db")).execute
def put(key, size):
    execute("create (:kv {k: $k, v: $v})", {"k": key, "v": "x" * size})
execute("create node table kv (k string primary key, v string)")
put("before", 1)
if mode != "none":
    os.system("cat /dev/zero > filler")
    try:
        for number in range(100):
            put(f"during{number}", 100 if mode == "small" else 5000)
    except RuntimeError as error:
        print(str(error).partition(" path")[0])
    os.remove("filler")
if mode == "checkpoint":
    execute("checkpoint")
for number in range(100):
    put(f"after{number}", 1)
print("100 more commits succeeded, and the process ends without closing")
os._exit(0)
END
[ $? = 124 ] && echo 'there is room again, but it hangs'
for options in '' throw_on_wal_replay_failure=False; do
    printf 'opened with %s: ' "${options:-defaults}"
    python3 - << END 2>&1 | tail -n 1
import ladybug
keys = [row[0] for row in ladybug.Connection(ladybug.Database("db", $options)).execute("match (n:kv) return n.k")]
print({name: sum(key.startswith(name) for key in keys) for name in ("before", "during", "after")})
END
done
