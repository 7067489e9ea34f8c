#!/bin/bash
# Makes this host a director, now and at every boot, without a keepalived.conf.
# Edit the VIP and the services, and run this once on each director. The one
# with the highest priority becomes master. For a VRRP password, first write it
# to /etc/lvs/password.
# For later changes, edit /etc/lvs/rules and run: tcpcheck reload
set -euo pipefail
usage='usage: setup-director.sh INTERFACE PRIORITY'
interface=${1:?$usage} priority=${2:?$usage}
vip=192.168.15.111

ipvsctl -A -t $vip:443 -s sh -p 3600
ipvsctl -a -t $vip:443 -r 192.168.15.109 -g
ipvsctl -a -t $vip:443 -r 192.168.15.110 -g
ipvsctl -A -t $vip:7885 -s rr -p 3600
ipvsctl -a -t $vip:7885 -r 192.168.15.102 -g
ipvsctl -a -t $vip:7885 -r 192.168.15.103 -g
mkdir -p /etc/lvs /etc/default
ipvsctl -Sn >/etc/lvs/rules

vrrp="--interface $interface --vrid 51 --priority $priority --vip $vip"
if [ -e /etc/lvs/password ]; then
  vrrp+=' --password-file /etc/lvs/password'
fi
cat >/etc/default/lvs-tools <<END
TCPCHECK_OPTIONS="--config /etc/lvs/rules"
VRRPD_OPTIONS="$vrrp"
END
systemctl enable lvs-director.target
# Naming the services makes this fail if one of them cannot start.
systemctl start lvs-director.target tcpcheck vrrpd
