#!/bin/bash
# Updates one real server at a time. Run it on the master director:
#   rolling-deploy.sh ./update 192.168.15.109 192.168.15.110
# This runs `./update SERVER` while that server has no clients. It stops at the
# first failure, and leaves a server that does not come back drained.
set -euo pipefail
: "${2:?usage: rolling-deploy.sh UPDATE_COMMAND SERVER...}"
update=$1
shift

# Without these settings, a drained server still gets persistent clients, and
# clients that reuse the port of a closed connection.
settings=(net.ipv4.vs.expire_quiescent_template net.ipv4.vs.expire_nodest_conn)
before=$(sysctl "${settings[@]}")
trap 'sysctl -q --load=- <<<"$before"' EXIT
for name in "${settings[@]}"; do
  sysctl -qw "$name=1"
done

for server in "$@"; do
  tcpcheck drain "$server" --require-quorum --wait 10m --skip-inactive
  "$update" "$server"
  tcpcheck resume "$server" --wait "${START_TIMEOUT:-2m}"
done
