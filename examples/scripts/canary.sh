#!/bin/bash
# Shifts new clients from one real server to another in steps:
#   canary.sh 192.168.15.111:80 192.168.15.102 192.168.15.103 ./watch-errors
# The test command runs after each step. If it fails, all new clients go to the
# stable server. The service needs direct routing and a weighted scheduler,
# such as wrr or wlc. To keep the result, put the weights into the rules file
# of each director.
set -euo pipefail
: "${4:?usage: canary.sh SERVICE STABLE CANARY TEST_COMMAND...}"
service=$1 stable=$2 canary=$3
shift 3

set_share() {
  ipvsctl -e -t "$service" -r "$stable" -g -w $((100 - $1))
  ipvsctl -e -t "$service" -r "$canary" -g -w "$1"
  echo "$canary gets $1% of the new clients"
}

tcpcheck explain "$canary"
trap 'set_share 0' EXIT
for percent in 10 50 100; do
  set_share $percent
  "$@"
done
trap - EXIT
