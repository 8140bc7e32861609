# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with etcd-sid chaos run benches/hunt/etcd/churn.yaml -n 100 --exact
#
about: etcd under the default search, which is mostly churn
target: etcd
nodes: 3
