# promtool test rules monitoring/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'lvs_doctor_problems{instance="a", code="firewall", severity="critical"}', values: "1x20"}
      - {series: 'lvs_doctor_problems{instance="a", code="server-down", severity="warning"}', values: "1x20"}
      - {series: 'ipvs_server_active_connections{instance="a"}', values: "30000x20"}
      - {series: 'ipvs_server_inactive_connections{instance="a"}', values: "10960x20"}
      - {series: 'ipvs_connection_table_buckets{instance="a"}', values: "4096x20"}
    alert_rule_test:
      - eval_time: 6m
        alertname: LvsDoctorProblem
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, code: firewall}
            exp_annotations:
              summary: "lvs-doctor reports firewall on a"
              description: "Run `lvs-doctor` there for the cause and the fix."
      - eval_time: 16m
        alertname: LvsConnectionTableOverloaded
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: "a has 10 connections per hash bucket"
              description: "Every packet costs extra CPU time. `ipvsctl settings` says how to enlarge the table."
  - interval: 1m
    input_series:
      - {series: 'vrrpd_state{instance="a", exported_instance="VI_1", vrid="51", state="MASTER"}', values: "1x10"}
      - {series: 'vrrpd_state{instance="b", exported_instance="VI_1", vrid="51", state="MASTER"}', values: "0x4 1x5"}
      - {series: 'vrrpd_addresses_contested{instance="a", exported_instance="VI_1", vrid="51"}', values: "0x4 1x5"}
      - {series: 'tcpcheck_quorum{instance="a", service="192.168.15.111:443"}', values: "1x4 0x5"}
      - {series: 'up{job="lvs", instance="a:9112"}', values: "1x4 0x5"}
    alert_rule_test:
      - {eval_time: 4m, alertname: LvsTwoMasters, exp_alerts: []}
      - eval_time: 7m
        alertname: LvsTwoMasters
        exp_alerts:
          - exp_labels: {severity: critical, exported_instance: VI_1, vrid: "51"}
            exp_annotations:
              summary: "Several directors hold the addresses of VI_1"
              description: "Split brain: VRRP advertisements are lost or rejected. `vrrpd status` lists rejected advertisements with the reason."
      - {eval_time: 4m, alertname: LvsAddressContested, exp_alerts: []}
      - eval_time: 7m
        alertname: LvsAddressContested
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, exported_instance: VI_1, vrid: "51"}
            exp_annotations:
              summary: "Another host answers for addresses of VI_1, too"
              description: "`vrrpd status` on a shows the conflicting host, the likely cause and the fix."
      - {eval_time: 7m, alertname: LvsNoMaster, exp_alerts: []}
      - eval_time: 7m
        alertname: LvsDaemonDown
        exp_alerts:
          - exp_labels: {severity: critical, job: lvs, instance: "a:9112"}
            exp_annotations:
              summary: "The daemon at a:9112 does not answer"
              description: "Run `systemctl status vrrpd tcpcheck` there. Without vrrpd, a healthy backup takes over. Without tcpcheck, servers that fail keep their clients while this director has the VIP."
      - eval_time: 7m
        alertname: LvsQuorumLost
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, service: "192.168.15.111:443"}
            exp_annotations:
              summary: "Too few real servers of 192.168.15.111:443 are alive"
              description: "`tcpcheck status` on a shows which servers are down, since when and why."
  - interval: 1m
    input_series:
      - {series: 'vrrpd_state{instance="a", exported_instance="VI_1", vrid="51", state="MASTER"}', values: "0x5"}
      - {series: 'vrrpd_state{instance="a", exported_instance="VI_1", vrid="51", state="FAULT"}', values: "1x9"}
    alert_rule_test:
      - eval_time: 3m
        alertname: LvsNoMaster
        exp_alerts:
          - exp_labels: {severity: critical, exported_instance: VI_1, vrid: "51"}
            exp_annotations:
              summary: "No director holds the addresses of VI_1"
              description: "Run `vrrpd status` on the directors: it shows why each of them is not master."
  - interval: 1m # two clusters with the same names and numbers, and one of them has no master
    input_series:
      - {series: 'vrrpd_state{cluster="x", instance="a", exported_instance="VI_1", vrid="51", state="MASTER"}', values: "1x10"}
      - {series: 'vrrpd_state{cluster="y", instance="b", exported_instance="VI_1", vrid="51", state="MASTER"}', values: "1x4 0x5"}
    alert_rule_test:
      - {eval_time: 4m, alertname: LvsTwoMasters, exp_alerts: []}
      - eval_time: 7m
        alertname: LvsNoMaster
        exp_alerts:
          - exp_labels: {severity: critical, cluster: y, exported_instance: VI_1, vrid: "51"}
            exp_annotations:
              summary: "No director holds the addresses of VI_1"
              description: "Run `vrrpd status` on the directors: it shows why each of them is not master."
  - interval: 1m
    input_series:
      - {series: 'vrrpd_notify_script_failed{instance="a", subject="VI_1", keyword="notify_master"}', values: "_ _ 1 1 stale"}
    alert_rule_test:
      - {eval_time: 1m, alertname: LvsNotifyScriptFailed, exp_alerts: []}
      - eval_time: 3m
        alertname: LvsNotifyScriptFailed
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, subject: VI_1, keyword: notify_master}
            exp_annotations:
              summary: "The notify_master script of VI_1 failed on a"
              description: "`vrrpd status` or `tcpcheck status` shows its exit status and its last line of stderr."
      - {eval_time: 5m, alertname: LvsNotifyScriptFailed, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'vrrpd_director_differs{instance="a", peer="192.168.15.101", part="drains"}', values: "0 0 1 1 0"}
    alert_rule_test:
      - {eval_time: 1m, alertname: LvsDirectorsDiffer, exp_alerts: []}
      - eval_time: 2m
        alertname: LvsDirectorsDiffer
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, peer: 192.168.15.101, part: drains}
            exp_annotations:
              summary: "a and director 192.168.15.101 differ in their drains"
              description: "A failover would change which real servers clients reach. `lvs-doctor` there names the repair."
      - {eval_time: 4m, alertname: LvsDirectorsDiffer, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'tcpcheck_vip_unreachable{instance="a", service="192.168.15.111:443"}', values: "0 1 1 0"}
    alert_rule_test:
      - {eval_time: 1m, alertname: LvsVipUnreachable, exp_alerts: []}
      - eval_time: 2m
        alertname: LvsVipUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, service: "192.168.15.111:443"}
            exp_annotations:
              summary: "The real servers of 192.168.15.111:443 no longer respond at the VIP"
              description: "Run `rs-prep check` on them. If a new firewall rule blocks only the director, restart tcpcheck on a."
      - {eval_time: 3m, alertname: LvsVipUnreachable, exp_alerts: []}
  - interval: 1m
    input_series:
      - {series: 'vrrpd_state{instance="a", exported_instance="VI_1", state="RELEASED"}', values: "1+0x60 0"}
      - {series: 'vrrpd_state{instance="b", exported_instance="VI_1", state="RELEASED"}', values: "0+0x61"}
    alert_rule_test:
      - {eval_time: 59m, alertname: LvsDirectorReleasedForLong, exp_alerts: []}
      - eval_time: 60m
        alertname: LvsDirectorReleasedForLong
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, exported_instance: VI_1, state: RELEASED}
            exp_annotations:
              summary: "VI_1 has been released on a for an hour"
              description: "It cannot take over if the master fails. If its maintenance is over, run `vrrpd resume` there."
      - {eval_time: 61m, alertname: LvsDirectorReleasedForLong, exp_alerts: []}
