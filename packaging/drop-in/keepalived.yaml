# The package lvs-tools-keepalived, for nfpm. packaging/assemble generates the scripts and units that it names.
name: lvs-tools-keepalived
arch: all
version: ${VERSION}
release: 1
section: net
maintainer: ${MAINTAINER}
homepage: ${HOMEPAGE}
license: MIT OR Apache-2.0
description: |
  Run vrrpd and tcpcheck under the name keepalived
  Provides the keepalived command and keepalived.service, so that scripts,
  monitoring and configuration management keep working unchanged.
provides: [keepalived]
contents:
  - {src: vrrpd, dst: /usr/sbin/keepalived, type: symlink}
  - {src: ../sbin/keepalived, dst: /usr/bin/genhash, type: symlink}
  - {src: keepalived.debian.service, dst: /usr/lib/systemd/system/keepalived.service, packager: deb, file_info: {mode: 0644}}
  - {src: keepalived.service, dst: /usr/lib/systemd/system/keepalived.service, packager: rpm, file_info: {mode: 0644}}
  # RHEL's place for scripts.
  - {dst: /usr/libexec/keepalived, type: dir, packager: rpm}
overrides:
  deb:
    depends: ["lvs-tools (>= ${VERSION})"]
    scripts: {preinstall: preinst, postinstall: postinst, preremove: prerm, postremove: postrm}
  rpm:
    depends: ["lvs-tools >= ${VERSION}"]
    # rpm has no diversions.
    conflicts: [keepalived]
    scripts: {preinstall: pre, preremove: preun}
deb:
  # The original package has been upgraded or removed.
  triggers: {interest_noawait: [/usr/sbin/keepalived, /usr/sbin/keepalived.distrib]}
rpm:
  buildhost: localhost
  scripts: {posttrans: posttrans}
