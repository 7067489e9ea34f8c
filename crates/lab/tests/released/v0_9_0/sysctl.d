# Written by rs-prep persist; rs-prep unpersist removes it.
net.ipv4.conf.all.arp_announce = 2
net.ipv4.conf.all.arp_ignore = 1
