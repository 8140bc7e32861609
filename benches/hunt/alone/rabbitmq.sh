# Sourced: one node of RabbitMQ with default settings, in a network and on a small disk of its own. Needs `unshare`, `ip` and pika.
[ $$ = 1 ] || exec unshare --map-root-user --mount --net --pid --fork --kill-child --mount-proc sh "$0" "$@"
ip link set lo up && mount -t tmpfs none /mnt && cd /mnt && mkdir disk && mount -t tmpfs -o size=200m none disk || exit
export HOME=/mnt LANG=C.UTF-8 RABBITMQ_NODENAME=rabbit@localhost RABBITMQ_MNESIA_BASE=/mnt/disk RABBITMQ_LOG_BASE=/mnt RABBITMQ_LOGS=- \
    RABBITMQ_CONF_ENV_FILE=/mnt/none RABBITMQ_CONFIG_FILE=/mnt/none RABBITMQ_ENABLED_PLUGINS_FILE=/mnt/plugins
start() {
    : > log
    rabbitmq-server >> log 2>&1 &
    until grep -q 'Server startup complete' log; do sleep 1 && kill -0 $! || return; done
}
stop() { kill $!; wait; }
send() {
    timeout 20 /usr/bin/python3 - "$1" << 'END' 2>&1 | tail -n 1
import sys, pika
channel = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1")).channel()
channel.queue_declare("q", durable=True, arguments={"x-queue-type": "quorum"})
channel.confirm_delivery()
for _ in range(int(sys.argv[1])):
    channel.basic_publish("", "q", bytes(120_000), pika.BasicProperties(delivery_mode=2), mandatory=True)
print("confirmed:", sys.argv[1])
END
}
receive() {
    timeout 60 /usr/bin/python3 - << 'END' || echo 'the queue does not serve'
import pika
channel, count = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1")).channel(), 0
while channel.basic_get("q", auto_ack=True)[0]:
    count += 1
print("received:", count)
END
}
