# The monitor exits if the store is down.
services:
  store:
    image: box
    command: /bin/busybox httpd -f -p 8000 -h /bin
  monitor:
    image: box
    depends_on: [store]
    command: /bin/sh /monitor.sh
    volumes: ["./monitor.sh:/monitor.sh:ro"]
