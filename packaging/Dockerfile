# The image that packaging/image builds. The context is target/package/, so Docker can build it too:
#   docker build -t localhost/lvs-tools -f packaging/Dockerfile target/package
ARG BASE=debian:12-slim
FROM $BASE
# Scripts call ip, curl, killall and pgrep. curl also brings OpenSSL, which HTTPS checks need.
# lvs-doctor and ipvsctl list the host's firewall with nft, and its legacy tables with iptables.
RUN --mount=type=bind,target=/packages apt-get update && apt-get upgrade -y && \
    apt-get install -y --no-install-recommends /packages/lvs-tools_*_$(dpkg --print-architecture).deb /packages/lvs-tools-*_all.deb \
      iproute2 ca-certificates curl psmisc procps nftables iptables && \
    apt-get clean && rm -rf /var/lib/apt/lists/*
HEALTHCHECK --interval=10s --timeout=5s CMD ["vrrpd", "status"]
CMD ["keepalived", "--dont-fork", "--log-console"]
