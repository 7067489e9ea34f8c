# Stand-ins for RHEL 9's keepalived and ipvsadm packages, for packaging/tests/drop-in/dnf. They have the originals' names, paths,
# %%config flags and unit behavior, and the programs of the Debian system in %%{debian}.
%global __os_install_post %nil
%global _build_id_links none
%global _binary_payload w.ufdio
Name: base
Version: 2.2.8
Release: 1
License: none
Summary: Stand-in for the base system
Provides: glibc = 2.34, /bin/sh
%description

%install
cd %buildroot
mkdir -p usr/bin usr/sbin usr/lib/systemd/system usr/libexec/keepalived etc/keepalived etc/sysconfig
cp %{debian}/usr/sbin/keepalived %{debian}/usr/sbin/ipvsadm* usr/sbin/
ln -s ../sbin/keepalived usr/bin/genhash
echo '# sample' | tee etc/keepalived/keepalived.conf >etc/sysconfig/ipvsadm-config
echo 'KEEPALIVED_OPTIONS="-D"' >etc/sysconfig/keepalived
cat >usr/lib/systemd/system/keepalived.service <<'END'
[Service]
Type=notify
KillMode=process
EnvironmentFile=-/etc/sysconfig/keepalived
ExecStart=/usr/sbin/keepalived --dont-fork $KEEPALIVED_OPTIONS
[Install]
WantedBy=multi-user.target
END
cat >usr/lib/systemd/system/ipvsadm.service <<'END'
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c "/usr/sbin/ipvsadm -R </etc/sysconfig/ipvsadm"
ExecStop=/bin/sh -c "/usr/sbin/ipvsadm -Sn >/etc/sysconfig/ipvsadm"
ExecStop=/usr/sbin/ipvsadm -C
[Install]
WantedBy=multi-user.target
END

%files

%package -n keepalived
Summary: Stand-in
AutoReqProv: no
%description -n keepalived
%preun -n keepalived
[ $1 != 0 ] || systemctl --no-reload disable --now keepalived
%files -n keepalived
/usr/sbin/keepalived
/usr/bin/genhash
/usr/lib/systemd/system/keepalived.service
%dir /etc/keepalived
%dir /usr/libexec/keepalived
%config(noreplace) /etc/keepalived/keepalived.conf
%config(noreplace) /etc/sysconfig/keepalived

%package -n ipvsadm
Summary: Stand-in
AutoReqProv: no
%description -n ipvsadm
%preun -n ipvsadm
[ $1 != 0 ] || systemctl --no-reload disable --now ipvsadm
%files -n ipvsadm
/usr/sbin/ipvsadm*
/usr/lib/systemd/system/ipvsadm.service
%config(noreplace) /etc/sysconfig/ipvsadm-config
