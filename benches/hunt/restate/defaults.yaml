# yaml-language-server: $schema=../../../docs/workload.schema.json
#
#     benches/hunt/with restate-1.8.1,npm-@restatedev/restate-sdk-1.17.2 chaos run benches/hunt/restate/defaults.yaml --exact -n auto
#
about: the state of virtual objects in a replicated cluster of Restate, under the default faults
target:
  roles:
    - { name: restate, nodes: 3, run: unshare --mount sh benches/hunt/restate/node.sh, port: 8080 }
    - { name: service, run: node benches/hunt/restate/service.js, ready: listening on }
  version: restate-server --version
  patience: 60s
  setup:
    - run: >-
        curl -sS --fail-with-body --retry 50 --retry-delay 1 --retry-all-errors n1:9070/deployments
        --json '{"uri": "http://service:9080"}'
  client:
    http:
      get: POST /register/${key}/get null
      put: POST /register/${key}/put "${value}"
    headers: { Content-Type: application/json }
