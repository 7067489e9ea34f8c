#!/bin/bash
# Runs a command only on the master. Give every director the same cron job:
#   0 3 * * * root /usr/local/bin/on-master.sh run-backup
set -u
: "${1:?usage: on-master.sh COMMAND...}"
# The default PATH of cron lacks sbin.
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin

vrrpd is-master --quiet
case $? in
  0) exec "$@" ;;
  1) exit 0 ;; # This host is not the master.
  *) exit 2 ;; # vrrpd does not respond, and the reason has been printed.
esac
