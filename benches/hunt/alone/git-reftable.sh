# Git with `core.fsync=all` commits twice, 8 s before the power fails. Needs root: see power.sh.
#
#     reftable    references are in a reftable
#     files       they are in files
#     sync        they are in a reftable, which is then synced by hand
. "$(dirname "$0")/power.sh"
git --version
git init --quiet --ref-format="$([ "$1" = files ] && echo files || echo reftable)" live/repo || exit
commit() {
    git -C live/repo -c core.fsync=all -c user.name=a -c user.email=a@localhost commit --quiet --allow-empty --message "$1"
}
commit first && sync -f live && commit second
[ "$1" = sync ] && sync live/repo/.git/reftable/*
sleep 8
cut_power
git -C after/repo log --format=%s
[ "$1" = files ] || for disk in live after; do
    echo "$disk: the newest table ends with$(tail -c 8 "$(ls $disk/repo/.git/reftable/*.ref | tail -n 1)" | od -An -tx1)"
done
