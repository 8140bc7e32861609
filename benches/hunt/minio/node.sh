# Starts a server of MinIO with one drive. The first makes a bucket that needs no signatures.
admin() {
    digest=$(printf %s "$2" | sha256sum | cut -d ' ' -f 1)
    curl --silent --fail --aws-sigv4 aws:amz:us-east-1:s3 --user minioadmin:minioadmin -H "x-amz-content-sha256: $digest" \
        -X PUT "http://$CHAOS_IP:$CHAOS_PORT/$1" --data-binary "$2"
}
public='{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::chaos","arn:aws:s3:::chaos/*"]}]}'
if mkdir "$CHAOS_SHARED/begun" 2> /dev/null; then
    until sleep 1; admin chaos; admin 'chaos?policy=' "$public"; do :; done &
fi
number=0
for ip in $(echo "$CHAOS_IPS" | tr , ' '); do
    number=$((number + 1))
    set -- "$@" "http://$ip:$CHAOS_PORT${CHAOS_DATA%/*}/n$number/drive"
done
MINIO_CI_CD=on MINIO_UPDATE=off MINIO_BROWSER=off exec minio server --address "$CHAOS_IP:$CHAOS_PORT" "$@"
