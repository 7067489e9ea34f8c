#!/bin/bash
# Gives each director the same rules file, if it passes the tests on all of them:
#   apply-directors.sh rules 192.168.15.100 192.168.15.101
# Run it wherever ssh can log in to the directors, as root or as a user who may
# use sudo without a password. The master comes last, and the first failure ends
# the run. Repeat the command after a failure or an interruption.
#
# --yes confirms what is right only if you meant it, such as a removed service.
set -euo pipefail
usage='usage: apply-directors.sh [--yes] RULES_FILE DIRECTOR...'
yes=
if [ "${1-}" = --yes ]; then
  yes=--yes
  shift
fi
if [ $# -lt 2 ]; then
  echo "$usage" >&2
  exit 2
fi

# The file is read once, so that all directors get what was tested.
rules=$(cat -- "$1")
shift

fail() {
  echo "apply-directors.sh: $1" >&2
  exit 1
}

on() { # DIRECTOR COMMAND
  # shellcheck disable=SC2016 # expanded on the director
  local prepare='PATH=$PATH:/usr/local/sbin:/usr/sbin; sudo=; [ "$(id -u)" = 0 ] || sudo="sudo -n"'
  ssh -oConnectTimeout=10 -- "$1" "$prepare; \$sudo $2"
}

backups=() masters=() is_master='"state": *"MASTER"'
for director; do
  echo "Testing on $director"
  on "$director" "lvs-apply $yes -n --rules -" <<<"$rules" ||
    fail "the tests have not passed on $director; no director is changed"

  # A director that is master of only some instances also serves clients.
  if [[ $(on "$director" 'vrrpd status --json' </dev/null) =~ $is_master ]]; then
    masters+=("$director")
  else
    backups+=("$director")
  fi
done

for director in "${backups[@]}" "${masters[@]}"; do
  echo "Applying on $director"
  on "$director" "lvs-apply $yes --rules -" <<<"$rules" ||
    fail "$director has failed; the directors after it are unchanged"
done
