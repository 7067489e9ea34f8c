# The package lvs-tools, for nfpm. packaging/assemble generates the scripts that it names.
name: lvs-tools
arch: ${ARCH}
version: ${VERSION}
release: 1
section: net
maintainer: ${MAINTAINER}
homepage: ${HOMEPAGE}
license: MIT OR Apache-2.0
description: |
  Run Linux Virtual Server clusters: load balancing, health checks and failover
  ipvsctl manages the kernel's IPVS load balancer with ipvsadm's syntax,
  vrrpd fails the virtual IP over between directors (VRRP), tcpcheck
  health-checks the real servers, and rs-prep prepares a real
  server for direct routing. lvs-doctor reports whether the cluster is healthy,
  and lvs-apply tests a configuration change before it applies it.
  They also read an existing keepalived.conf.
# Ubuntu had a package with a program of that name.
conflicts: [vrrpd]
overrides:
  deb:
    depends: [libc6 (>= 2.17)]
    recommends: [iproute2, kmod, libssl3t64 | libssl3 | libssl1.1 | libssl1.0.0]
  rpm:
    depends: [glibc >= 2.17]
    recommends: [iproute, kmod, openssl-libs]
contents:
  - {src: "${ROOT}/usr", dst: /usr, type: tree, expand: true}
  - {dst: /etc/keepalived, type: dir}
  - {dst: /etc/lvs, type: dir}
scripts: {postinstall: postinstall, preremove: preremove, postremove: postremove}
rpm:
  buildhost: localhost
