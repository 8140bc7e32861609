# An image with chaos and the kernel of exact runs, for `chaos run --on kubernetes`:
#
#     docker build -t registry.example.org/chaos .
#
# Add the interpreters and libraries of your system to it, or copy both programs into an image that has `e2fsprogs`:
#
#     COPY --from=registry.example.org/chaos /bin/chaos* /bin/

FROM rust:1.100 AS build
WORKDIR /chaos
COPY . .
# Both programs are static. Only x86-64 has the kernel.
RUN .ci/setup kernel && .ci/release program kernel && cd target/archives-build \
    && install -D chaos /image/chaos && if [ -e linux ]; then install linux /image/chaos-linux; fi

# Commands need a shell, and the disks of exact runs need mke2fs.
FROM debian:13-slim
RUN apt-get update && apt-get install -y --no-install-recommends e2fsprogs && rm -r /var/lib/apt/lists \
    && install -d -m 1777 /campaign
COPY --from=build /image /usr/bin/
ENTRYPOINT ["/bin/chaos"]
