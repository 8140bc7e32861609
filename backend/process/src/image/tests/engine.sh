#!/bin/sh
# A mock of the engine whose name links to it. Its state is in files beside that link.
engine=${0##*/}
cd "${0%/*}" || exit
id=sha256:1111111111111111111111111111111111111111111111111111111111111111
printf '%s\n' "$engine $(printf '[%s]' "$@")" >>calls
if [ -e "$engine.$1.fails" ]; then
    cat "$engine.$1.fails" >&2
    exit 1
fi
case "$1" in
    image | inspect)
        for name; do :; done
        grep -qxF "$name" "$engine.names" && echo "$id"
        ;;
    pull)
        for name; do :; done
        echo "$name" >>"$engine.names"
        printf 'layer 1%%\r\033[1mlayer done\033[0m\n'
        ;;
    load) cat >loaded.tar ;;
    save) cat "$engine.tar" 2>/dev/null || cat image.tar ;;
    push | copy)
        for target; do :; done
        cp image.tar "${target#docker-archive:}"
        ;;
    build)
        while [ $# -gt 0 ]; do
            case $1 in
                --iidfile) echo "$id" >"$2" ;;
                --tag=*) [ -e loads-nothing ] || echo "${1#--tag=}" >>"$engine.names" ;;
                --file)
                    cat "$2" >Dockerfile
                    [ ! -e "$2.dockerignore" ] || cp "$2.dockerignore" ignored
                    ;;
                --ignorefile) cp "$2" ignored ;;
            esac
            shift
        done
        ;;
esac
