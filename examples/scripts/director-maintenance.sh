#!/bin/bash
# Runs a command while another director serves the clients:
#   director-maintenance.sh apt-get upgrade
# The command does not run unless another director takes over. If it fails,
# this host stays out of the election until you run: vrrpd resume
set -euo pipefail
: "${1:?usage: director-maintenance.sh COMMAND...}"

vrrpd release
"$@"
vrrpd resume --wait 2m
