# MinIO says that an object does not exist, although nobody deleted it. Needs curl and ip.
# The servers get a network of their own, because in a container they refuse addresses of localhost.
[ "$1" = inside ] || exec unshare --map-root-user --net sh "$0" inside
ip link set lo up && ip address add 192.0.2.1 dev lo || exit
work=$(mktemp -d) && cd "$work" || exit
export MINIO_CI_CD=on MINIO_UPDATE=off MINIO_BROWSER=off HOME="$work"
drives=$(for node in 1 2 3 4; do echo "http://192.0.2.1:1900$node$work/$node"; done)
start() {
    for node; do
        minio server --address "192.0.2.1:1900$node" $drives >> log 2>&1 &
        echo $! > "$node.pid"
    done
    sleep 15
}
stop() {
    for node; do kill -9 "$(cat "$node.pid")"; done
    sleep 3
}
ask() {
    curl -s --aws-sigv4 aws:amz:us-east-1:s3 --user minioadmin:minioadmin -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
        -w " %{http_code} for $*\n" -X "$1" "http://192.0.2.1:19004/$2" ${3:+--data-binary "$3"} |
        sed '/^<?xml/d; s|.*<Code>\(.*\)</Code>.*>|\1|'
}
trap 'stop 1 2 3 4; wait; rm -r "$work"' EXIT
start 1 2 3 4
ask PUT bucket
ask PUT bucket/object old
stop 1
ask PUT bucket/object new
stop 2 3
start 1
ask GET bucket/object
start 2 3
ask GET bucket/object
