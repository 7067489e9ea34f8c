#!/bin/bash
# Shifts new clients from one real server to another in steps:
#   canary.sh 192.168.15.111:80 192.168.15.102 192.168.15.103 ./watch-errors
# A drained canary is resumed; name it as in `tcpcheck drain`, with or without
# its port. The test command runs after each step.
# If it or the canary fails, the canary is drained, and all new clients go to the
# stable server. The service needs direct routing and a weighted scheduler,
# such as wrr or wlc. To keep the result, set the weights with
# `lvs-apply --edit` on each director. Needs jq.
set -euo pipefail
: "${4:?usage: canary.sh SERVICE STABLE CANARY TEST_COMMAND...}"
service=$1 port=${1##*:}
stable=${2%":$port"}:$port canary=${3%":$port"}:$port
drained=$3
shift 3

query() { # SERVER CONDITION
  local filter=".services[] | select(.name == \"$service\").servers[] | select(.address == \"$1\")"
  { tcpcheck status --json || true; } | jq "$filter | $2"
}

require() { # SERVER CONDITION COMPLAINT
  if [ "$(query "$1" "$2")" != true ]; then
    echo "canary.sh: $1 $3 in $service; see 'tcpcheck status'" >&2
    exit 1
  fi
}

require_serving() { require "$1" '.up and (.drained | not)' 'is not serving'; }

set_weight() { ipvsctl -e -t "$service" -r "$1" -g -w "$2"; }

set_share() {
  set_weight "$canary" "$1"
  set_weight "$stable" $((100 - $1))
}

roll_back() {
  set_weight "$stable" 100
  # A drain also holds for a canary that is down now and restarts later.
  tcpcheck drain "$canary" --require-quorum
  # The resume may have included other ports, and the other address family.
  [ "$was_drained" != true ] || tcpcheck drain "$drained"
}

require_serving "$stable"
require "$canary" .up 'is not up'
tcpcheck explain "$canary"

was_drained=$(query "$canary" .drained)
trap roll_back EXIT
set_share 10
tcpcheck resume "$drained"
for percent in 10 50 100; do
  set_share $percent
  echo "${canary%:*} gets $percent% of the new clients"
  "$@"
  require_serving "$canary"
done
trap - EXIT
