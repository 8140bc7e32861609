#!/bin/bash
# Four clients write to Chroma while its fsyncs fail for a second, and again afterwards. Then it is restarted. Needs `cc`.
# With the argument `control`, nothing fails.
folder=$(mktemp -d) && trap 'rm -r "$folder"' EXIT && cd "$folder" || exit
cc -shared -fPIC -o fail.so -x c - << 'END' || exit
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>
int fsync(int file) { return access("broken", F_OK) ? syscall(SYS_fsync, file) : (errno = EIO, -1); }
int fdatasync(int file) { return fsync(file); }
END
python3 - "$@" << 'END'
import collections, concurrent.futures, http.client, itertools, json, os, pathlib, subprocess, sys, time
def post(path, body):
    connection = http.client.HTTPConnection("127.0.0.1", 18000, timeout=3)
    try:
        connection.request("POST", "/api/v2/tenants/default_tenant/databases/default_database/collections" + path, json.dumps(body), {"Content-Type": "application/json"})
        return json.load(connection.getresponse())
    except OSError as error:
        return {"message": repr(error)}
def start():
    program = "import sys, chromadb_rust_bindings as chroma; chroma.cli(sys.argv)"
    environment = {**os.environ, "LD_PRELOAD": "./fail.so", "ANONYMIZED_TELEMETRY": "False"}
    server = subprocess.Popen([sys.executable, "-c", program, "run", "--path", "data", "--host", "127.0.0.1", "--port", "18000"], env=environment, stdout=subprocess.DEVNULL)
    while "id" not in (found := post("", {"name": "notes", "get_or_create": True})) and server.poll() is None:
        time.sleep(0.2)
    return server, "/" + found["id"]
def write(title, seconds):
    end, outcomes = time.time() + seconds, []
    def client(_):
        while time.time() < end:
            key = str(next(keys))
            outcomes.append(post(notes + "/upsert", {"ids": [key], "documents": [key], "embeddings": [[1, 2]]}).get("message", "ok"))
            time.sleep(0.02)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(client, range(4)))
    print(title, dict(collections.Counter(outcome.split(") ")[-1] for outcome in outcomes)))
keys, broken = itertools.count(), pathlib.Path("other" if sys.argv[1:] == ["control"] else "broken")
server, notes = start()
try:
    write("before:", 1)
    broken.touch()
    write("during:", 1)
    broken.unlink()
    write("after:", 1)
    time.sleep(5)
    print("locks while idle:", [line.split()[3] for line in open("/proc/locks") if f" {server.pid} " in line])
    write("later:", 1)
    server.kill()
    server.wait()
    server, notes = start()
    write("restarted:", 1)
finally:
    server.kill()
END
