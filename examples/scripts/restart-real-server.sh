#!/bin/bash
# Drains this real server on all directors at once, and runs a command. Run it
# on one server at a time:
#   restart-real-server.sh /etc/nginx/draining 192.168.15.111:443 https://localhost/healthz systemctl restart app
# The health page at the URL must fail while the file exists. The directors must
# check that page with `tcpcheck watch --reset-after TIME`, where TIME exceeds
# NOTICE_TIME plus GRACE_TIME. --quiescent or inhibit_on_failure work too, with
# net.ipv4.vs.expire_nodest_conn=1. The service must be TCP without
# persistence, and use direct routing or a tunnel. Needs curl and ss.
#
# 1. The script creates the file, and waits NOTICE_TIME for the directors.
# 2. It waits for the open connections, for 5 s at least and GRACE_TIME at most.
#    If a new client arrives, this is the last working server, or a director has
#    not noticed. The script then removes the file, and fails. It cannot see
#    the clients of a port that DNAT forwards to a container. If it sees no
#    client at all, it warns and goes on.
# 3. It runs the command, which should stop the application gracefully.
# 4. It removes the file, waits up to START_TIME for the page to pass, and waits
#    NOTICE_TIME again, after which the page must still pass. A redirect passes
#    with a warning.
#
# After a failure or a signal in steps 3 and 4, the file stays, so the server
# remains drained until a later run succeeds. That also holds for a file that
# existed before. Set the times in the environment, in whole seconds.
# NOTICE_TIME must cover the directors' check interval with all retries, and
# their --rise and --hold-down.
set -euo pipefail
: "${4:?usage: restart-real-server.sh FILE VIP:PORT HEALTH_URL COMMAND...}"
file=$1 service=$2 url=$3
shift 3
: "${NOTICE_TIME:=10}" "${GRACE_TIME:=60}" "${START_TIME:=120}"

fail() {
  echo "restart-real-server.sh: $1" >&2
  exit 1
}

warn() { echo "restart-real-server.sh: warning: $1" >&2; }

# Like the directors, this does not verify the certificate.
page_passes() {
  local status
  status=$(curl --silent --fail --insecure --globoff --noproxy '*' --max-time 5 \
    --output /dev/null --write-out '%{http_code}' "$url") || return 1
  if [[ $status = 3* && -z ${has_redirected-} ]]; then
    has_redirected=yes
    warn "$url redirects with status $status, which passes here, but by default fails the directors' check"
  fi
}

# Half-open connections include the directors' probes of the VIP.
open_clients() { ss -Htn state connected exclude syn-recv exclude time-wait src "$service" | awk '{print $NF}'; }

# Prints the clients whose connections end within the next 5 s, however short they are, and then those that remain.
watch_clients() {
  { timeout --foreground 5 stdbuf -oL ss -Htn --events src "$service" || [ $? = 124 ]; } | awk '{print $NF}' && open_clients
}

for name in NOTICE_TIME GRACE_TIME START_TIME; do
  [[ ${!name} =~ ^(0|[1-9][0-9]*)$ ]] || fail "$name must be a number of seconds"
done
[[ $service =~ ^\[?([0-9a-fA-F.:]+)\]?:[0-9]+$ ]] || fail "$service is not VIP:PORT"
[ -n "$(ip -o address show to "${BASH_REMATCH[1]}")" ] || fail "this host does not have the VIP of $service"
command -v "$1" >/dev/null || fail "$1: no such command"
# Children that may outlive this script close the descriptor, so that they do not keep the lock.
exec 9>>"$file.lock"
flock --nonblock 9 || fail "another restart is running on this server"

[ -e "$file" ] || trap 'rm -f "$file"' EXIT
touch "$file"
echo "waiting $NOTICE_TIME s for the directors to drain this server"
# Clients still arrive at first, which shows whether ss can see them. The pipe runs both commands at once.
early=$(exec 9>&-; sleep "$NOTICE_TIME" | watch_clients)
if page_passes; then
  fail "$url passes although $file exists, so nothing was restarted"
fi

echo "waiting for the open connections"
known=$(open_clients | sort -u)
deadline=$((SECONDS + GRACE_TIME))
while true; do
  seen=$(watch_clients | sort -u)
  if [ -n "$(comm -13 <(echo "$known") <(echo "$seen"))" ]; then
    fail "new clients still arrive, so nothing was restarted; this is the last working server, or a director has not noticed"
  fi
  if [ -z "$(open_clients)" ] || ((SECONDS >= deadline)); then
    break
  fi
done
if [ -z "$early$known" ]; then
  warn "no client of $service was seen; if DNAT forwards them to a container, the restart may interrupt them"
fi

trap 'touch "$file"; echo "this server stays drained; repeat this command, or remove $file" >&2' EXIT
echo "running $1"
"$@" 9>&- || fail "$1 exited with status $?"

rm -f "$file"
deadline=$((SECONDS + START_TIME))
until page_passes; do
  ((SECONDS < deadline)) || fail "$url does not pass within $START_TIME s"
  sleep 1
done
echo "waiting $NOTICE_TIME s for the directors to resume this server"
sleep "$NOTICE_TIME" 9>&-
page_passes || fail "$url has failed again"
trap - EXIT
echo "back in service"
