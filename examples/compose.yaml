# keepalived's replacement in a container: docker compose up -d
# packaging/image builds the image. For virtual servers, first run `modprobe ip_vs` on the host.
services:
  keepalived:
    image: localhost/lvs-tools:latest
    network_mode: host
    cap_drop: [ALL]
    # Scripts that run as another user also need SETUID, SETGID and KILL. `killall -0` needs KILL for another user's process.
    cap_add: [NET_ADMIN, NET_RAW]
    read_only: true
    tmpfs: [/run, /tmp]
    volumes:
      - /etc/keepalived:/etc/keepalived:ro
      # Maintenance mode and drains outlast the container, until the host reboots.
      - vrrpd:/run/vrrpd
      - lvs:/run/lvs
    # With Podman, use `always`, and enable podman-restart.service. Otherwise the container does not start at boot.
    restart: unless-stopped
volumes:
  vrrpd:
  lvs:
