#!/bin/sh
probe() { /bin/busybox wget -q --spider http://store:8000/sh; }

/bin/busybox httpd -p 8000
until probe; do /bin/busybox sleep 0.1; done
while /bin/busybox sleep 0.5; do
    probe || exit 1
done
