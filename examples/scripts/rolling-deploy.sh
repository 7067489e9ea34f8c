#!/bin/bash
# Updates one real server at a time. Run it on the master director:
#   rolling-deploy.sh [--evacuate] ./update 192.168.15.109 192.168.15.110
# This runs `./update SERVER` while that server has no clients. It stops at the
# first failure, and leaves a server that does not come back drained.
#
# Prefer `tcpcheck roll`. This script does not verify that this director holds
# the VIP, or that an updated server stays up, and a failed check during a drain
# breaks that server's connections.
#
# --evacuate keeps a proxy's sticky sessions on one server. It removes each
# server from the table for its update, so with the scheduler sh it needs
# --rules or --share-drains: otherwise the directors would hash differently
# afterwards.
set -euo pipefail
evacuate=false
if [ "${1:-}" = --evacuate ]; then
  evacuate=true
  shift
fi
: "${2:?usage: rolling-deploy.sh [--evacuate] UPDATE_COMMAND SERVER...}"
update=$1
shift

# Without these settings, a drained server still gets persistent clients, and
# clients that reuse the port of a closed connection. A setting that is already
# on may belong to tcpcheck's --reset-after, which turns it off again.
# With that safeguard, tcpcheck alone sets the second one, even after a failure.
names=(net.ipv4.vs.expire_quiescent_template)
[[ $(tcpcheck status || true) = *'safeguards: reset-after'* ]] ||
  names+=(net.ipv4.vs.expire_nodest_conn)
to_restore=
trap '[ -z "$to_restore" ] || sysctl -q --load=- <<<"$to_restore"' EXIT
turn_settings_on() {
  local name
  for name in "${names[@]}"; do
    if [ "$(sysctl -n "$name")" = 0 ]; then
      to_restore+="$name=0"$'\n'
      sysctl -qw "$name=1"
    fi
  done
}

for server in "$@"; do
  if "$evacuate"; then
    tcpcheck drain "$server" --evacuate
  else
    turn_settings_on
    tcpcheck drain "$server" --require-quorum --wait 10m --skip-inactive
    turn_settings_on
  fi
  "$update" "$server"
  tcpcheck resume "$server" --wait "${START_TIMEOUT:-2m}"
done
