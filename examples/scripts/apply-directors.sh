#!/bin/bash
# Gives each director the same rules file, if it passes the tests on all of them:
#   apply-directors.sh rules 192.168.15.100 192.168.15.101
# Run it wherever ssh can log in to the directors, as root or as a user who may
# use sudo without a password. The master comes last, and the first failure ends
# the run. Repeat the command after a failure or an interruption.
#
# --options FILE also replaces /etc/default/lvs-tools, as a new VIP or check needs.
#   Directors with different interfaces or priorities each need their own file.
#   In FILE, {} stands for the director's argument: --options 'options.{}'
# --yes confirms what is right only if you meant it, such as a removed service.
set -euo pipefail

usage() {
  echo 'usage: apply-directors.sh [--yes] [--options FILE] RULES_FILE DIRECTOR...' >&2
  exit 2
}

fail() {
  echo "apply-directors.sh: $1" >&2
  exit 1
}

yes='' options_file=''
while [ $# -gt 0 ]; do
  case $1 in
    --yes) yes=--yes ;;
    --options)
      [ -n "${2-}" ] || usage
      options_file=$2
      shift
      ;;
    *) break ;;
  esac
  shift
done
[ $# -ge 2 ] || usage

# Each file is read once, so that all directors get what was tested.
rules=$(cat -- "$1")
shift
directors=("$@")

# The options of each director, as one line of base64.
options=()
if [ "$options_file" ]; then
  for index in "${!directors[@]}"; do
    if [[ $index = 0 || $options_file = *'{}'* ]]; then
      encoded=$(base64 <"${options_file//'{}'/"${directors[index]}"}" | tr -d '\n')
    fi
    options[index]=$encoded
  done
fi

on() { # DIRECTOR COMMAND
  # shellcheck disable=SC2016 # expanded on the director
  ssh -oConnectTimeout=10 -- "$1" 'PATH=$PATH:/usr/local/sbin:/usr/sbin; '"$2"
}

# shellcheck disable=SC2016 # expanded on the director
apply() { # INDEX FLAGS
  # sudo gets the full path, because it searches only its own secure_path.
  local command='sudo=; [ "$(id -u)" = 0 ] || sudo="sudo -n"; $sudo "$(command -v lvs-apply || echo lvs-apply)"'
  local input=$rules

  # The options may hold a password, so they precede the rules on standard input.
  if [ "$options_file" ]; then
    local receive='set -e; file=$(mktemp); trap "rm -f \"\$file\"" EXIT; read -r line; echo "$line" | base64 -d >"$file"'
    command="$receive; $command"' --options "$file"'
    input=${options[$1]}$'\n'$rules
  fi

  # The advice to go on with a copy or an editor is left out: it would change only one director.
  on "${directors[$1]}" "$command $yes $2 --rules -" <<<"$input" |
    sed -E '/^The change is kept in /d; /^help: (if this is|once that is|to go on)/d; s/^Applied here\..*/Applied./
      s/use lvs-apply --edit both/use apply-directors.sh --options/'
}

# Prints the installed options, one word on each line.
option_words() { # DIRECTOR
  local file=/etc/default/lvs-tools
  on "$1" "[ ! -e $file ] || cat $file 2>/dev/null || sudo -n cat $file" </dev/null |
    sed '/^[[:blank:]]*[#;]/d' | tr -s "[:space:]=\"'\\\\" '\n'
}

# Prints the installed options whose values can be right for only one director.
own_options() { # DIRECTOR
  option_words "$1" |
    awk 'name ~ /^(--interface|--priority|--announce|--metrics-listen|--config-id|-i)$/ { print name, $0 } { name = $0 }' |
    sort | paste -sd ' ' -
}

# Prints vrrpd's status. That command also fails for an instance in FAULT, so only its output counts.
vrrp_status() { # DIRECTOR
  local status socket
  status=$(on "$1" 'vrrpd status --json' </dev/null) || true

  # Any user may read the status, but perhaps not the options, so those are read only if necessary.
  if [[ $status != *'"instances"'* ]]; then
    socket=$(option_words "$1" |
      awk '/^[A-Z]+_OPTIONS$/ { list = $0 } list == "VRRPD_OPTIONS" && name == "--socket" { print } { name = $0 }') || true
    [ -z "$socket" ] || status=$(on "$1" "vrrpd status --json --socket $(printf %q "$socket")" </dev/null) || true
  fi
  echo "$status"
}

# Active-active directors have none, and so no master.
runs_no_vrrpd() { # DIRECTOR
  on "$1" 'test -r /proc/1/comm && ! cat /proc/[0-9]*/comm 2>/dev/null | grep -qx vrrpd' </dev/null
}

if [[ $options_file && $options_file != *'{}'* ]]; then
  unset first
  advice="no director is changed
help: write one file for each director, such as options.$1, and repeat with --options 'options.{}'"
  for director; do
    own=$(own_options "$director") || fail "cannot read the options of $director; $advice"
    if [ "$own" != "${first=$own}" ]; then
      fail "$1 has '$first', but $director has '$own'; $advice"
    fi
  done
fi

backups=() masters=()
for index in "${!directors[@]}"; do
  director=${directors[index]}
  echo "Testing on $director"
  # Before the files are installed, a restart would achieve nothing.
  if ! result=$(apply "$index" -n | sed -E '/^help: (once the tests pass: )?systemctl restart /d'); then
    echo "$result"
    advice=
    if [[ $result = *'  CONFIRM '* && $result != *'  FAILED '* ]]; then
      advice=$'\n''help: if this is what you meant, repeat with apply-directors.sh --yes'
    fi
    fail "the tests have not passed on $director; no director is changed$advice"
  fi
  echo "$result"

  status=$(vrrp_status "$director")
  if [[ $status =~ \"state\":\ *\"MASTER\" ]]; then
    # A director that is master of only some instances also serves clients.
    masters+=("$index")
  elif [[ $status = *'"instances"'* ]] || runs_no_vrrpd "$director"; then
    backups+=("$index")
  else
    fail "cannot tell whether $director is the master; no director is changed"
  fi
done

for index in "${backups[@]}" "${masters[@]}"; do
  director=${directors[index]}
  echo "Applying on $director"
  apply "$index" '' || fail "$director has failed; the directors after it are unchanged
help: run any command that is advised above on $director. Unless you go back, then repeat this script"
done
