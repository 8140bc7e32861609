# The node of rabbitmq.sh restarts with messages in its write-ahead log.
#
#     tight    the node restarts once with 55 MB of room, which is above the limit of its disk alarm
#     none     there is always room
. "$(dirname "$0")/rabbitmq.sh"
files() { find disk/*/quorum \( -name '*.wal' -o -name '*.segment' \) -printf '    %f: %s bytes\n'; }
# The restart gives the queue its first segment.
start && send 10 && stop && start && send 500 && files || exit
stop
[ "$1" = tight ] && { cat /dev/zero > disk/filler 2> /dev/null; truncate -s -55MB disk/filler; }
echo "the node restarts with $(df -H --output=avail disk | tail -n 1 | tr -d ' ') of room"
start && files
echo "errors in its log: $(grep -c '\[error' log)"
rm -f disk/filler
echo 'the node restarts with room'
stop && start && receive
