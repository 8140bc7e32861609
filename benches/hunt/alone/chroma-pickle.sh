#!/bin/bash
# Chroma is killed just after it has truncated `index_metadata.pickle`, and starts again. Needs `cc` and `curl`.
# With the argument `control`, it is killed after the write.
folder=$(mktemp -d) && cd "$folder" || exit
trap 'kill -9 $!; rm -r "$folder"' EXIT
cc -shared -fPIC -o kill.so -x c - << 'END' || exit
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>
int open64(const char *path, int flags, int mode) {
    int file = openat(AT_FDCWD, path, flags, mode);
    if (flags & O_TRUNC && strstr(path, ".pickle") && !unlink("armed")) raise(SIGKILL);
    return file;
}
END
post() {
    curl -s --noproxy '*' --json "$2" "127.0.0.1:18000/api/v2/tenants/default_tenant/databases/default_database/collections$1" && echo
}
start() {
    ANONYMIZED_TELEMETRY=False LD_PRELOAD=./kill.so python3 -c 'import sys, chromadb_rust_bindings as chroma; chroma.cli(sys.argv)' \
        run --path data --host 127.0.0.1 --port 18000 > log &
    until found=$(post '' '{"name": "notes", "get_or_create": true}'); do kill -0 $! && sleep 0.2 || exit; done
    notes=/$(cut -d '"' -f 4 <<< "$found")
}
# Chroma saves its index after 1,000 records.
add() {
    post "$notes/add" "{\"ids\": [$(seq -s, -f "\"$1%g\"" 1000)], \"embeddings\": [$(seq -s, -f '[%g, 1]' 1000)]}"
}
start
add a
[ "$1" = control ] || touch armed
add b
kill -9 $! 2> /dev/null
wait
start
post "$notes/get" '{"ids": ["a1"]}'
