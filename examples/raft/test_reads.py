from chaos_api import Cluster


def test_a_deposed_leader_serves_no_reads(cluster: Cluster) -> None:
    cluster.put("k1", "1")
    old = cluster.leader()
    with cluster.partition(old):
        cluster.leader(other_than=old)
        cluster.put("k1", "2")
        assert cluster.get("k1", at=old).value != "1"
