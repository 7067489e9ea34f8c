<?xml version="1.0" encoding="utf-8"?>
<service>
  <short>lvs-tools</short>
  <description>Traffic between LVS directors: VRRP (112, or 51 with auth_type AH), and connection sync and relayed packets (4) during a failover.</description>
  <protocol value="112"/>
  <protocol value="51"/>
  <protocol value="4"/>
  <port protocol="udp" port="8848"/>
</service>
