#!/bin/sh
# For scripts in which fsync fails. `live` is ext4 on a sparse file, as with thin provisioning. While a file `filler`
# takes all room beside it, writes to new blocks fail. Needs root, to mount it.
[ $$ = 1 ] || exec unshare --mount --pid --fork --kill-child sh "$0" "$@"
mount -t tmpfs -o size=48m none /mnt && cd /mnt && mkdir live && mkfs.ext4 -q -b 4096 blank 32M > /dev/null || exit
cp --sparse=never blank disk && rm blank && mount -o loop disk live && fstrim live || exit
remount() {
    umount live && mount -o loop disk live && echo 'the file system is mounted again' || exit
}
