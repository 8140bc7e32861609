# The node of rabbitmq.sh is killed after it declared a quorum queue and confirmed messages.
#
#     now      at once
#     later    after 2 s
. "$(dirname "$0")/rabbitmq.sh"
start && send 10 || exit
[ "$1" = later ] && sleep 2
kill -KILL "$(cat disk/*.pid)"
wait
echo 'the node is killed, and restarts'
start && receive
grep -o 'Starting member as a new one.*registered' log || exit 0
echo 'an election is called by hand'
rabbitmqctl eval "ra:trigger_election({'%2F_q', node()})." > /dev/null && receive
