#!/bin/bash
# Gives director TO the running table and the drains of director FROM, and
# saves the table on both:
#   copy-director.sh 192.168.15.100 192.168.15.101
# Run it wherever ssh can log in to both, as root or as a user who may use sudo
# without a password. "localhost", and this host's name or address, need no login.
# It is for directors without `tcpcheck watch --share-drains`. With that option,
# copy only the rules: ssh FROM cat /etc/lvs/rules | ssh TO lvs-apply --rules -
#
# It lists the changes first, and on a terminal asks before it makes them.
# Open connections and other programs' services stay. Different options and VIPs
# are only named, and a --drain-file is not copied: it replaces TO's drains at
# the next reload. A server that FROM has evacuated is evacuated on TO as well,
# which can take a few minutes.
#
# It names what it replaces. A rules file stays as FILE~, and TO's running table,
# with its unsaved edits, as FILE.running~. Earlier backups get a number. To
# restore one, copy it to FILE and run `lvs-apply --strict`.
# After a failure or an interruption, TO keeps serving; run it again.
set -euo pipefail
usage='usage: copy-director.sh FROM TO'
from=${1:?$usage} to=${2:?$usage}

fail() {
  echo "copy-director.sh: $1" >&2
  exit 1
}

# The functions from here to `on` run on a director, which `on` names here.
director=

# Prints the strings below a top-level key of tcpcheck's status.
status_strings() { # KEY [INNER_KEY]
  # tcpcheck also exits with status 1 if a server is down.
  { tcpcheck status --json || true; } |
    sed -nE "/^  \"$1\": [[{]\$/,/^  []}]/ s/^    ${2:+\"$2\": }\"(.*)\",?\$/\\1/p"
}

quietly() { # COMMAND...: shows its output only if it fails
  local output
  output=$("$@" 2>&1) || fail "$HOSTNAME: $output"
}

running_table() { ipvsctl export --format rules --own; }

# Prints each word of VRRPD_OPTIONS, which may span several lines.
vrrpd_words() {
  { cat /etc/default/lvs-tools 2>/dev/null || true; } |
    awk '/^[ \t]*[A-Za-z_0-9]+=/ { is_inside = /^[ \t]*VRRPD_OPTIONS=/ } is_inside && !/^[ \t]*[#;]/' |
    tr -s "[:space:]=\"'\\\\" '\n'
}

# Prints one line for each rule, drain, evacuation and option, for a rules file
# with edits that are not loaded, and for different VIPs. Each line begins with
# its kind.
describe() {
  [ -n "$(status_strings check_options)" ] ||
    fail "$HOSTNAME must run this release of 'tcpcheck watch --rules', with the default socket"
  running_table | sed 's/^/rule /'
  status_strings drains | sed 's/^/drain /'
  status_strings evacuated | sed 's/^/evacuation /'
  status_strings check_options | sed 's/^/option tcpcheck /'
  vrrpd_words | awk 'previous == "--vip" { print "option vrrpd --vip=" $0 } { previous = $0 }'
  if [[ $(tcpcheck status --json) = *'"changed_on_disk": true'* ]]; then
    echo "edited $(rules_file)"
  fi
  local vips_differ='"differences": *\[[^]]*"vips"'
  if [[ $(vrrpd status --json 2>/dev/null) =~ $vips_differ ]]; then
    echo 'differs vips'
  fi
}

rules_file() { realpath "$(status_strings config file)"; }

file_has() { [ "$(ipvsctl export --format rules "$1" 2>&1)" = "$2" ]; } # FILE RULES

# Writes FILE.new, with the mode and owner of FILE.
write_new() { # FILE RULES
  [ ! -e "$1" ] || cp -p "$1" "$1.new"
  printf '%s\n' "$2" >"$1.new"
  sync "$1.new"
}

# Renames an existing backup to BACKUP.~N~. BusyBox has no `mv --backup`.
number_backup() { # BACKUP
  local number=1
  [ -e "$1" ] || return 0
  while [ -e "$1.~$number~" ]; do number=$((number + 1)); done
  mv "$1" "$1.~$number~"
}

# Keeps the rules file as it was before this run first replaced it.
back_up_file() { # FILE
  if [ -e "$1" ] && [ -z "${has_backup-}" ]; then
    number_backup "$1~"
    cp -p "$1" "$1~"
    echo "On $director, the previous rules file is kept as $1~" >&2 || true # ssh may be gone
  fi
  has_backup=yes
}

back_up_running_table() { # NEW_RULES
  local file rules
  file=$(rules_file)
  rules=$(running_table)
  [[ -n $rules && $rules != "$1" ]] || return 0
  write_new "$file" "$rules"
  number_backup "$file.running~"
  mv "$file.new" "$file.running~"
  printf 'On %s, this restores the previous table: cp %q.running~ %q && tcpcheck reload\n' \
    "$director" "$file" "$file" >&2 || true
}

# Replaces the rules file atomically, unless it has these rules already.
save() { # RULES
  local file
  file=$(rules_file)
  ! file_has "$file" "$1" || return 0
  back_up_file "$file"
  # Release 0.3.0 has no `ipvsctl save`.
  if [[ -n $1 && $1 = "$(running_table)" ]] && ipvsctl save --help &>/dev/null; then
    quietly ipvsctl save
  else
    write_new "$file" "$1"
    mv "$file.new" "$file"
  fi
}

save_running_table() {
  local rules
  rules=$(running_table)
  [ -z "$rules" ] || save "$rules"
}

load() { # RULES
  local previous
  previous=$(running_table)
  # A reload replaces the table only if the file has changed since the last
  # save, which `status` makes the daemon notice.
  save_running_table
  [ "$previous" != "$1" ] || return 0
  status_strings config file >/dev/null
  save "$1"
  tcpcheck reload >/dev/null || { save "$previous"; return 1; }
}

drain_all() { # DRAINS
  local server mode
  while read -r server mode; do
    [ -z "$server" ] || quietly tcpcheck drain "$server" ${mode:+--now}
  done <<<"$1"
}

set_drains() { # DRAINS
  local server
  [ "$(status_strings drains)" != "$1" ] || return 0
  drain_all "$1"
  for server in $(status_strings drains | grep -vxF -- "$1" | cut -d' ' -f1); do
    quietly tcpcheck resume "$server"
  done
  # Resuming a host has also resumed its ports.
  drain_all "$1"
}

# Prints the rules with weight 0 for the drained servers that they add or change.
with_idle_drains() { # RULES DRAINS
  awk 'FILENAME == ARGV[1] { is_running[$0]; next }
    FILENAME == ARGV[2] { is_drained[$1]; next }
    !($0 in is_running) && match($0, / -r [^ ]+/) {
      host = server = substr($0, RSTART + 4, RLENGTH - 4)
      sub(/:[0-9]+$/, "", host); gsub(/\[|\]/, "", host)
      if (server in is_drained || host in is_drained) sub(/ -w [0-9]+/, " -w 0")
    }
    { print }' <(running_table) <(echo "$2") <(echo "$1")
}

# A server that cannot be evacuated, as under release 0.6.0, keeps its plain drain.
evacuate_all() { # SERVERS
  local servers output
  [ -n "$1" ] || return 0
  mapfile -t servers <<<"$1"
  output=$(tcpcheck drain "${servers[@]}" --evacuate --wait 5m 2>&1) && return 0
  printf 'copy-director.sh: warning: on %s, %s is drained but not evacuated:\n%s\n' \
    "$director" "${servers[*]}" "$output" >&2 || true
}

receive() { # RULES DRAINS EVACUATIONS
  back_up_running_table "$1"
  # A server can be drained only once it is in the table.
  load "$(with_idle_drains "$1" "$2")"
  set_drains "$2"
  load "$1"
  # With a --drain-file, that reload has replaced the drains.
  set_drains "$2"
  evacuate_all "$3"
  describe
}

save_and_describe() {
  save_running_table
  describe
}

# Runs one of those functions on a director. The call is in braces, so that it
# runs only if it has arrived whole, and it finishes even if ssh is killed.
on() { # HOST FUNCTION [ARGUMENT...]
  local script
  # shellcheck disable=SC2016 # expanded on the director
  local as_root='[ "$(id -u)" = 0 ] && exec bash || exec sudo -n bash'
  script="set -efuo pipefail; trap '' HUP INT PIPE
    PATH=\$PATH:/usr/local/sbin:/usr/sbin
    director=$(printf %q "$1")
    $(declare -f)
    { $(printf '%q ' "${@:2}") </dev/null; }"
  if is_local "$1"; then
    sh -c "$as_root" <<<"$script"
  else
    ssh -oConnectTimeout=10 -- "$1" "$as_root" <<<"$script"
  fi
}

is_local() { # HOST
  case $1 in localhost | "$HOSTNAME") return 0 ;; esac
  [[ $(ip -o address show 2>/dev/null) = *" $1/"* ]]
}

lines_of() { sed -n "s/^$1 //p" <<<"$2"; } # KIND DESCRIPTION

# Prints the lines of a kind that only one of two descriptions has.
differences() { # KIND OLD NEW
  local old new
  old=$(lines_of "$1" "$2" | sort) new=$(lines_of "$1" "$3" | sort)
  comm -23 <(echo "$old") <(echo "$new") | sed -n "s/^./remove $1 &/p"
  comm -13 <(echo "$old") <(echo "$new") | sed -n "s/^./add    $1 &/p"
}

changes() { # OLD NEW
  differences rule "$1" "$2"
  differences drain "$1" "$2"
}

missing_evacuations() { differences evacuation "$target" "$source" | sed -n '/^add /p'; }

print_plan() {
  local planned
  planned=$(
    changes "$target" "$source"
    missing_evacuations
  )
  [ -z "$planned" ] || printf 'Changes on %s:\n%s\n' "$to" "$planned"
  print_edited_file "$to" "$target"
  print_edited_file "$from" "$source"
}

print_edited_file() { # HOST DESCRIPTION
  local file
  file=$(lines_of edited "$2")
  [ -z "$file" ] || echo "On $1, $file has edits that 'tcpcheck reload' has not loaded. The copy replaces them."
}

source=$(on "$from" describe) || fail "cannot read $from; nothing is changed"
target=$(on "$to" describe) || fail "cannot read $to; nothing is changed"
rules=$(lines_of rule "$source")
grep -q '^-a ' <<<"$rules" ||
  fail "$from has no real server; did you mean: copy-director.sh $to $from"

planned=$(print_plan)
if [ -n "$planned" ]; then
  echo "$planned"
  if [ -t 0 ]; then
    read -rp "Make them? [y/N] " answer
    [[ $answer = [yY]* ]] || fail 'nothing is changed'
  fi
fi

evacuations=$(missing_evacuations | awk '{ print $NF }')
target=$(on "$to" receive "$rules" "$(lines_of drain "$source")" "$evacuations") ||
  fail "the copy to $to is incomplete; run this command again"
source=$(on "$from" save_and_describe) ||
  fail "cannot save the table on $from; run this command again"
left=$(changes "$target" "$source")
[ -z "$left" ] || fail "the directors still differ; $to needs:"$'\n'"$left"
echo "$from and $to have the same table and drains, and have saved the table."

options=$(differences option "$target" "$source")
[ -z "$options" ] || cat >&2 <<END
copy-director.sh: warning: their options differ. To match $from,
edit /etc/default/lvs-tools on $to, and run 'lvs-apply --strict' there
(or restart the daemon, if that command asks for it):
$options
END
[ -z "$(lines_of differs "$target")" ] || cat >&2 <<END
copy-director.sh: warning: the directors run with different VIPs, which a copy
does not change. Configure the same ones, and run 'lvs-apply --strict' on both.
END
