# An image with chaos alone, for `chaos run --on kubernetes`:
#
#     docker build -t registry.example.org/chaos .
#
# To test your own system, copy chaos into the system's image instead:
#
#     COPY --from=registry.example.org/chaos /bin/chaos /bin/chaos

FROM rust:1.95 AS build
WORKDIR /chaos
COPY . .
# A static program needs no other file in its image. `--target` keeps the flag from procedural macros.
RUN RUSTFLAGS="-C target-feature=+crt-static" cargo build --locked --profile dist --bin chaos \
        --target "$(rustc -vV | sed -n 's/^host: //p')" \
    && install -D target/*/dist/chaos /image/bin/chaos && install -d /image/campaign -m 1777 /image/tmp

FROM scratch
COPY --from=build /image /
ENTRYPOINT ["/bin/chaos"]
