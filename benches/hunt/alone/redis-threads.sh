# With `appendfsync always`, Redis answers a write before its sync. The argument is `io-threads`. Needs strace.
name=$(command -v valkey-server > /dev/null && echo valkey || echo redis)
work=$(mktemp -d) && cd "$work" || exit
"$name-server" --port 0 --unixsocket socket --appendonly yes --appendfsync always --io-threads "${1:-2}" > log &
server=$!
trap 'kill -9 $server; wait; rm -r "$work"' EXIT
sleep 2
# Each sync takes two seconds, and the second client writes during the sync for the first.
strace -qq -f -p $server -s 80 --trace=write,fdatasync --inject=fdatasync:delay_enter=2s -o calls &
for client in 1 2; do
    (sleep $((client + 1)); echo "INCRBY client$client $client") | "$name-cli" -s socket > /dev/null &
done
sleep 8
sed -n 's/.*INCRBY.*client\(.\).*/log: write \1/p; s/.*fdatasync.*= 0.*/log: synced/p; s/.*":\(.\)\\r\\n".*/answer to write \1/p' calls
