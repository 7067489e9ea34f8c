#!/bin/bash
# Makes this host a director with the recommended setup, now and at every boot.
# Edit the VIP, the check and the rules, and run this on each director. For a
# VRRP password, first write it to /etc/lvs/password.
# Without a priority, the directors are twins: one that returns leaves the VIP
# where it is. Otherwise, the one with the highest priority takes the VIP.
# --fail-open adds the options "--timeout 1s --fail-open". It is for servers
# that limit their queues, and never for a database.
# Existing rules and options are kept, so a second run changes only the
# interface and the priority.
set -euo pipefail
usage='usage: setup-director.sh [--fail-open] INTERFACE [PRIORITY]'
fail_open=
if [ "${1-}" = --fail-open ]; then
  fail_open=yes
  shift
fi
interface=${1:?$usage} priority=${2-}
vip=192.168.15.111
checks="--check https://$vip/healthz${fail_open:+ --timeout 1s --fail-open}"
rules="-A -t $vip:443 -s rr
-a -t $vip:443 -r 192.168.15.109:443 -g -w 1
-a -t $vip:443 -r 192.168.15.110:443 -g -w 1"
options=/etc/default/lvs-tools

fail() {
  echo "setup-director.sh: $1" >&2
  exit 2
}
assigns() { grep -qs "^[[:blank:]]*$1=" $options; } # VARIABLE
append() { # LINE
  # The last line may lack its newline.
  [ ! -s $options ] || [ -z "$(tail -c1 $options)" ] || echo >>$options
  echo "$1" >>$options
}
# The start of a sed script that skips all but the lines of VRRPD_OPTIONS. The
# hold space has the latest assignment.
only_vrrpd='/^\s*\w+=/h; x; /^\s*VRRPD_OPTIONS=/!{x;b}; x; /^\s*[#;]/b'
value="[^[:space:]\"'\\]+"

[[ $* != *--fail-open* ]] || fail "$usage"
ip link show dev "$interface" >/dev/null || fail "'ip link' lists the interfaces"
[[ $# = 1 || $priority =~ ^[1-9][0-9]{0,2}$ && $priority -le 255 ]] ||
  fail 'the priority must be a number from 1 to 255'
if systemctl -q is-active keepalived; then
  fail 'this would stop keepalived.service; disable and stop it first'
fi
if assigns VRRPD_OPTIONS || systemctl -q is-active vrrpd; then
  for name in --interface ${priority:+--priority}; do
    [ "$(sed -nE "$only_vrrpd; /${name}[[:blank:]=]+$value/p" $options 2>/dev/null)" ] ||
      fail "vrrpd is already set up, but no line of $options has $name and its value"
  done
fi
if [ "$fail_open" ] && assigns TCPCHECK_OPTIONS; then
  grep -q '^[^#]*--fail-open' $options ||
    fail "tcpcheck is already set up; add --fail-open with: lvs-apply --edit options"
fi

mkdir -p /etc/lvs /etc/default
if ! assigns TCPCHECK_OPTIONS; then
  [ -s /etc/lvs/rules ] || echo "$rules" >/etc/lvs/rules
  append "TCPCHECK_OPTIONS=\"--rules /etc/lvs/rules $checks\""
fi
if ! assigns VRRPD_OPTIONS; then
  vrrp="--interface $interface --vrid 51${priority:+ --priority $priority} --vip $vip"
  [ ! -e /etc/lvs/password ] || vrrp+=' --password-file /etc/lvs/password'
  append "VRRPD_OPTIONS=\"$vrrp\""
fi

edit="$only_vrrpd
  s/(--interface[[:blank:]=]+)$value/\1$interface/
  s/(--priority[[:blank:]=]+)([0-9]+)/\1${priority:-\\2}/"
if [ "$(sed -E "$edit" $options)" != "$(cat $options)" ]; then
  systemctl stop vrrpd
  sed -i -E "$edit" $options
fi
# Installing or upgrading keepalived would start its unit, which stops ours.
# A unit whose file is in /etc cannot be masked.
systemctl mask --now keepalived || systemctl disable keepalived
systemctl enable lvs-director.target
# Naming the services makes this fail if one of them cannot start.
systemctl start lvs-director.target tcpcheck vrrpd
