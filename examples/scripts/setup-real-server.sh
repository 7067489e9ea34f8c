#!/bin/bash
# Prepares this host as a real server for direct routing, now and at every boot.
set -euo pipefail
vip=${1:?usage: setup-real-server.sh VIP}

rs-prep up "$vip"
rs-prep check "$vip"
