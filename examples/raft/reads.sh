#!/bin/sh
set -e
step() { curl --silent --fail-with-body --data "$1" "$CHAOS_CONTROL/steps"; }

step '{"await-leader": {"within": "30s", "as": "old"}}'
step '{"send": {"op": "put", "key": "k1", "value": "1"}}'
step '{"cut": {"nodes": ["old"]}}'
step '{"await-leader": {"within": "30s", "not": ["old"]}}'
step '{"send": {"op": "get", "key": "k1", "not": ["old"], "expect": "1"}}'
