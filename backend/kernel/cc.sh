#!/usr/bin/env bash
# SPDX-License-Identifier: GPL-2.0
#
# Calls GCC with the common headers of Linux precompiled, because parsing them is most of the time for a file.
# `chaos kernel` passes it to make as CC. Any call that does not fit goes to GCC unchanged.

HEADERS=(kernel sched mm fs slab module skbuff netdevice security blkdev pagemap)

# A macro in front of the first #include may configure the headers. `pr_fmt` only changes the prefix of messages.
begins_with_include() {
    local line
    while read -r line; do
        case $line in
        '#include <'*) return 0 ;;
        '#define pr_fmt('*) ;;
        '#'*) return 1 ;;
        esac
    done <"$1"
    return 1
}

# Once for each set of flags. Parallel calls wait for it, so that the objects do not depend on timing.
precompile() {
    flock 9 || return
    [ ! -e "$header" ] || return 0
    printf '#include "%s"\n' "${includes[@]}" >"$header"
    printf '#include <linux/%s.h>\n' "${HEADERS[@]}" >>"$header"
    gcc "${flags[@]}" -x c-header "$header" -o "$header.gch"
}

compile() {
    local flags=() own=() names=() includes=() definition sum header
    while [ "$1" != -c ]; do
        case $1 in
        # Only the first -include can be precompiled, so the header takes these in.
        -include) includes+=("$2") && shift ;;
        # GCC rejects a precompiled header that mentions a macro of the command line, so these follow it in a file.
        -DKBUILD_* | -D__KBUILD_*) definition=${1#-D} && names+=("#define ${definition/=/ }") ;;
        -Wp,-MMD,*) own+=("$1") ;;
        *) flags+=("$1") ;;
        esac
        shift
    done
    # The other files use the host's C library.
    [[ " ${flags[*]} " == *' -nostdinc '* ]] || return
    sum=$(cksum <<<"${flags[*]} ${includes[*]}")
    header=.chaos-${sum%% *}.h
    precompile 9>"$header.lock" && [ -e "$header.gch" ] || return
    printf '%s\n' "${names[@]}" >"$object.h"
    gcc -include "$header" "${flags[@]}" "${own[@]}" -include "$object.h" -c -o "$object" "$source"
}

object=${*: -2:1} source=${*: -1}
if [[ ${*: -4:2} == '-c -o' && $source == *.c && -f $source ]] && begins_with_include "$source"; then
    # The further headers may collide with a name in the file.
    compile "$@" 2>/dev/null && exit
fi
exec gcc "$@"
