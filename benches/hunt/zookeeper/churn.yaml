# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with zookeeper-sid chaos run benches/hunt/zookeeper/churn.yaml -n 100 --exact
#
about: ZooKeeper under the default search, which is mostly churn
target: { name: zookeeper, options: { quorum: true } }
nodes: 3
