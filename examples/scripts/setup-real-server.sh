#!/bin/bash
# Prepares this host as a real server for direct routing, now and at every boot.
set -euo pipefail
vip=${1:?usage: setup-real-server.sh VIP}

# IPv6 has no scope host, and a VIP that exists keeps its scope.
if [[ $vip = *:* || -n $(ip address show to "$vip") ]]; then
  rs-prep up "$vip" --persist
else
  rs-prep up "$vip" --scope host --persist
fi
rs-prep check "$vip"
