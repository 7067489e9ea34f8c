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
  ssh -oConnectTimeout=10 -- "$1" 'PATH=$PATH:/usr/local/sbin:/usr/sbin; '"$2"
}

# sudo gets the full path, because it searches only its own secure_path.
# The advice to go on with a copy is left out: it would change only one director.
apply() { # DIRECTOR OPTIONS
  # shellcheck disable=SC2016 # expanded on the director
  local command='sudo=; [ "$(id -u)" = 0 ] || sudo="sudo -n"; $sudo "$(command -v lvs-apply || echo lvs-apply)"'
  on "$1" "$command $yes $2 --rules -" <<<"$rules" |
    sed -E '/^The change is kept in /d; /^help: (if this is|once that is|to go on)/d; s/^Applied here\..*/Applied./'
}

# Active-active directors have none, and so no master.
runs_no_vrrpd() { # DIRECTOR
  on "$1" 'test -r /proc/1/comm && ! cat /proc/[0-9]*/comm 2>/dev/null | grep -qx vrrpd' </dev/null
}

backups=() masters=()
for director; do
  echo "Testing on $director"
  if ! result=$(apply "$director" -n); then
    echo "$result"
    advice=
    if [[ $result = *'  CONFIRM '* && $result != *'  FAILED '* ]]; then
      advice=$'\n''help: if this is what you meant, repeat with apply-directors.sh --yes'
    fi
    fail "the tests have not passed on $director; no director is changed$advice"
  fi
  echo "$result"

  # Any user may read the status. It also fails for an instance in FAULT, so its output decides.
  status=$(on "$director" 'vrrpd status --json' </dev/null) || true
  if [[ $status =~ \"state\":\ *\"MASTER\" ]]; then
    # A director that is master of only some instances also serves clients.
    masters+=("$director")
  elif [[ $status = *'"instances"'* ]] || runs_no_vrrpd "$director"; then
    backups+=("$director")
  else
    fail "cannot tell whether $director is the master; no director is changed"
  fi
done

for director in "${backups[@]}" "${masters[@]}"; do
  echo "Applying on $director"
  apply "$director" '' || fail "$director has failed; the directors after it are unchanged"
done
