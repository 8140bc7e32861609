#!/bin/bash
# Kills beanstalkd just after it has removed an old log file, and prints the jobs that survive.
# With the argument `control`, it is killed only after the second job was accepted.
set -eu
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
mkdir "$work/log"
cc -shared -fPIC -x c -o "$work/die.so" - <<'C'
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>
int unlink(const char *path) { unlinkat(AT_FDCWD, path, 0); return raise(SIGKILL); }
C

# life LIBRARY REQUESTS: starts the server, sends it the requests, and kills it.
life() {
    LD_PRELOAD=$1 beanstalkd -l 127.0.0.1 -p 11399 -b "$work/log" -f0 &
    local server=$!
    sleep 1
    exec 3<> /dev/tcp/127.0.0.1/11399
    printf '%b' "$2" >&3
    timeout 1 cat <&3 || true
    kill -KILL "$server" || true
    wait "$server" || true
} 2> /dev/null

library=$work/die.so
[ "${1:-}" != control ] || library=
life '' 'put 0 0 60 5\r\nfirst\r\n'
life '' ''
life "$library" 'put 0 0 60 6\r\nsecond\r\n'
life '' 'reserve-with-timeout 0\r\nreserve-with-timeout 0\r\n'
