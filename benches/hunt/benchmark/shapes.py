"""Parts of signatures that relate operations, faults and elections to each other."""

import re
from collections.abc import Callable

from benches.hunt.benchmark.saved import Failure

RESTART = r"^(kill|power-cut|terminate):|ended by the disk"


def deposed_leader_read(failure: Failure) -> bool:
    """A node that still considers itself the leader serves a read, which misses what its successor acknowledged."""
    run, read, missed = failure.run, failure.wrong, failure.missed
    if not read or not read.is_read or not missed:
        return False
    own = [role for role in run.roles if role.node == read.node and role.time <= read.began]
    if not own or not own[-1].leads:
        return False
    elected = own[-1].time
    has_restarted = any(read.node in it.victims and it.began > elected for it in run.faults(RESTART, elected, read.began))
    return not has_restarted and any(role.leads and elected < role.time <= missed.ended for role in run.roles)


def lagging_replica_read(failure: Failure) -> bool:
    """A read misses what another node acknowledged, and that node has not restarted since."""
    read, missed = failure.wrong, failure.missed
    if not read or not read.is_read or not missed:
        return False
    return read.node != missed.node and not any(missed.node in it.victims for it in failure.faults_between(RESTART))


def overcount(failure: Failure) -> bool:
    """A counter exceeds the sum of all additions that had been invoked."""
    additions = [it for it in failure.run.operations if it.f == "add"]
    reads = [it for it in failure.run.acknowledged if it.is_read and isinstance(it.result, int)]
    return any(read.result > sum(it.argument for it in additions if it.key == read.key and it.began <= read.ended) for read in reads)


def enqueued_during_failed_fsync(failure: Failure) -> bool:
    """A message that was never delivered was sent and acknowledged while each fsync failed."""
    run = failure.run
    delivered = {it.result for it in run.acknowledged if it.f == "dequeue"}
    lost = [it for it in run.acknowledged if it.f == "enqueue" and it.argument not in delivered]
    return any(fault.began <= it.began and it.ended <= fault.ended for fault in run.faults("syncs? failed", 0, failure.time) for it in lost)


def written_after_enospc(failure: Failure) -> bool:
    """The process that acknowledged the missed operation had survived a full disk."""
    run, missed = failure.run, failure.missed
    if not missed:
        return False
    started = max((it.began for it in run.faults(RESTART, 0, missed.began)), default=0)
    return bool(run.faults("disks? full", started, missed.ended))


def appended_to_torn_log(failure: Failure) -> bool:
    """A power cut kept only a part of the unflushed end of a log, and the node then acknowledged another operation."""
    cuts = failure.run.faults(r"^power-cut:.*\.wal`:[^;]*torn", 0, failure.time)
    return any(cut.ended < it.ended < failure.time for cut in cuts for it in failure.run.acknowledged)


def elected_by_epoch(failure: Failure) -> set[tuple[str, int]]:
    """ZooKeeper's nodes that were elected after the missed write, with a newer epoch but an older zxid than another candidate.

    Each comes with the epoch in its vote, of which it has no transaction.
    """
    found = re.findall(r"n\.leader:(\d+), n\.round:\w+, n\.peerEpoch:(\w+), n\.zxid:(\w+)", "".join(failure.run.logs.values()))
    votes = {(f"n{node}", int(epoch, 16), int(zxid, 16)) for node, epoch, zxid in found}
    since = failure.missed.began if failure.missed else 0
    leaders = {role.node for role in failure.run.roles if role.leads and since <= role.time <= failure.time}
    return {
        (node, epoch)
        for node, epoch, zxid in votes
        for other, other_epoch, other_zxid in votes
        if node in leaders and other != node and epoch > other_epoch and zxid < other_zxid and zxid >> 32 < epoch
    }


def rejected_followers(failure: Failure) -> set[tuple[str, int]]:
    found = re.findall(r"NEWLEADER ACK from sid: (\d+) is from a different epoch - current (\w+)", "".join(failure.run.logs.values()))
    return {(f"n{node}", int(zxid, 16) >> 32) for node, zxid in found}


def interrupted_follower_elected(failure: Failure) -> bool:
    return bool(elected_by_epoch(failure) - rejected_followers(failure))


def rejected_follower_elected(failure: Failure) -> bool:
    return bool(elected_by_epoch(failure) & rejected_followers(failure))


SHAPES: dict[str, Callable[[Failure], bool]] = {
    "appended-to-torn-log": appended_to_torn_log,
    "deposed-leader-read": deposed_leader_read,
    "enqueued-during-failed-fsync": enqueued_during_failed_fsync,
    "interrupted-follower-elected": interrupted_follower_elected,
    "lagging-replica-read": lagging_replica_read,
    "overcount": overcount,
    "rejected-follower-elected": rejected_follower_elected,
    "written-after-enospc": written_after_enospc,
}
