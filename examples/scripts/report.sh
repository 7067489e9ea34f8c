#!/bin/bash
# Prints the state of this director and its ten busiest clients. The exit
# status is not 0 if a real server is down or a daemon does not respond.
set -euo pipefail

echo 'VRRP:'
vrrpd status --json |
  jq -r '.instances[] | "  \(.name) \(.state) \(.vips | join(" "))"'

echo 'Connections by client:'
# Entries with client port 0 record persistence, and are not connections.
ipvsctl connections --json | jq -rn '
  reduce (inputs.client | select(.port > 0)) as $c ({}; .[$c.address] += 1)
  | to_entries | sort_by(-.value) | .[:10][] | "  \(.key) \(.value)"'

echo 'Real servers:'
status=$(tcpcheck status --json) || [ -n "$status" ]
jq -r '
  .services[] | .name as $service | .servers[]
  | (if .drained then "drained" elif .up then "up" else "DOWN" end) as $state
  | "  \($service) \(.address) \($state) weight \(.weight)"' <<<"$status"
jq -e 'all(.services[]; .quorum and all(.servers[]; .up))' <<<"$status" >/dev/null
