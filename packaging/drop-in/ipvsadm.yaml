# The package lvs-tools-ipvsadm, for nfpm. packaging/assemble generates the scripts and units that it names.
name: lvs-tools-ipvsadm
arch: all
version: ${VERSION}
release: 1
section: net
maintainer: ${MAINTAINER}
homepage: ${HOMEPAGE}
license: MIT OR Apache-2.0
description: |
  Run ipvsctl under the name ipvsadm
  Provides the commands ipvsadm, ipvsadm-save and ipvsadm-restore.
provides: [ipvsadm]
contents:
  - {src: ipvsctl, dst: /usr/sbin/ipvsadm, type: symlink}
  - {src: ipvsctl, dst: /usr/sbin/ipvsadm-save, type: symlink}
  - {src: ipvsctl, dst: /usr/sbin/ipvsadm-restore, type: symlink}
  # On Debian the original package stays installed, and with it its service.
  - {src: ipvsadm.service, dst: /usr/lib/systemd/system/ipvsadm.service, packager: rpm, file_info: {mode: 0644}}
overrides:
  deb:
    depends: ["lvs-tools (>= ${VERSION})"]
    scripts: {preinstall: preinst, postinstall: postinst, preremove: prerm, postremove: postrm}
  rpm:
    depends: ["lvs-tools >= ${VERSION}"]
    # rpm has no diversions.
    conflicts: [ipvsadm]
    scripts: {preinstall: pre, preremove: preun}
rpm:
  buildhost: localhost
  scripts: {posttrans: posttrans}
