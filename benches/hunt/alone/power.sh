# For scripts that cut the power. `live` is ext4 in a file, and a copy of that file is what a power cut leaves.
# Needs root, to mount it.
[ $$ = 1 ] || exec unshare --mount --pid --fork --kill-child sh "$0" "$@"
mount -t tmpfs none /mnt && cd /mnt && mkdir live after && mkfs.ext4 -q disk 16M > /dev/null && mount -o loop disk live || exit
cut_power() {
    cp disk copy && mount -o loop copy after || exit
}
