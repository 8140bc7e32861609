# WAITAOF of Redis or Valkey, with `appendfsync everysec`. Needs strace.
#
#     failed   the first sync in the background fails, and no other
#     early    nothing fails
name=$(command -v valkey-server > /dev/null && echo valkey || echo redis)
work=$(mktemp -d) && cd "$work" || exit
"$name-server" --port 0 --unixsocket socket --appendonly yes > log &
server=$!
trap 'kill -9 $server; wait; rm -r "$work"' EXIT
sleep 2
[ "$1" = failed ] && fault=--inject=fdatasync:error=EIO:when=1
strace -qq -f -p $server --trace=fdatasync $fault -o syncs &
sleep 1
write() {
    answers=$(printf 'SET k %s\nWAITAOF 1 0 5000\n' "$1" | "$name-cli" -s socket | head -n 2 | xargs)
    echo "SET and WAITAOF answer: $answers; syncs that succeeded so far: $(grep -c '= 0' syncs)"
}
write 1
[ "$1" = failed ] && sleep 20
for value in 2 3 4; do write $value; done
if [ "$1" = failed ]; then
    kill $!
    sleep 1
    "$name-cli" -s socket BGREWRITEAOF
    sleep 2
    "$name-cli" -s socket SET k 5
fi
