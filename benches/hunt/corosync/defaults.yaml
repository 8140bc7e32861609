# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with corosync-sid chaos run benches/hunt/corosync/defaults.yaml --exact -n auto
#
about: the membership and quorum of Corosync, under the default faults
target:
  run: unshare --mount sh benches/hunt/corosync/node.sh
  version: corosync -v
  names: '${number}'
  # Corosync has no leader. The first member stands for a membership, so all nodes must name the same one after the faults.
  follows: '\[QUORUM\] Members\[\d+\]: (\d+)'
nodes: 3
