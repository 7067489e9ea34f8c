#!/bin/bash
# Updates one real server at a time. Run it on the master director:
#   rolling-deploy.sh ./update 192.168.15.109 192.168.15.110
# This runs `./update SERVER` while that server has no clients. It stops at the
# first failure, and leaves a server that does not come back drained.
set -euo pipefail
: "${2:?usage: rolling-deploy.sh UPDATE_COMMAND SERVER...}"
update=$1
shift

for server in "$@"; do
  tcpcheck drain "$server" --evacuate --wait 10m
  "$update" "$server"
  tcpcheck resume "$server" --wait "${START_TIMEOUT:-2m}"
done
