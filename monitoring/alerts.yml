# Alert rules for Prometheus. The metrics come from `--metrics-listen` of vrrpd and tcpcheck, in a job that is named lvs, or from the
# `metrics` subcommand through node_exporter's textfile collector. Prometheus renames their label `instance` to `exported_instance`.
groups:
  - name: lvs
    rules:
      - alert: LvsNoMaster
        expr: sum by (cluster, exported_instance, vrid) (vrrpd_state{state="MASTER"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No director holds the addresses of {{ $labels.exported_instance }}"
          description: "Run `vrrpd status` on the directors: it shows why each of them is not master."
      - alert: LvsTwoMasters
        expr: sum by (cluster, exported_instance, vrid) (vrrpd_state{state="MASTER"}) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Several directors hold the addresses of {{ $labels.exported_instance }}"
          description: "Split brain: VRRP advertisements are lost or rejected. `vrrpd status` lists rejected advertisements with the reason."
      - alert: LvsAddressContested
        expr: vrrpd_addresses_contested > 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Another host answers for addresses of {{ $labels.exported_instance }}, too"
          description: "`vrrpd status` on {{ $labels.instance }} shows the conflicting host, the likely cause and the fix."
      - alert: LvsDirectorInFault
        expr: vrrpd_state{state="FAULT"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.exported_instance }} cannot become master on {{ $labels.instance }}"
          description: "An interface, script or process that it depends on has failed: `vrrpd status` names it."
      - alert: LvsDirectorReleasedForLong
        expr: vrrpd_state{state="RELEASED"} == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.exported_instance }} has been released on {{ $labels.instance }} for an hour"
          description: "It cannot take over if the master fails. If its maintenance is over, run `vrrpd resume` there."
      - alert: LvsAddressNotSet
        expr: vrrpd_addresses_unset > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} addresses of {{ $labels.exported_instance }} are not set on its master {{ $labels.instance }}"
          description: "These VIPs are unreachable. `vrrpd status` shows the kernel's error."
      - alert: LvsMastershipFlaps
        expr: increase(vrrpd_became_master_total[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.exported_instance }} became master {{ $value | humanize }} times in 15 minutes on {{ $labels.instance }}"
          description: "Look for lost advertisements, or for a script whose result changes: `vrrpd status` shows the last changes."
      - alert: LvsDirectorsDiffer # The metric itself waits for a minute.
        expr: vrrpd_director_differs == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} and director {{ $labels.peer }} differ in their {{ $labels.part }}"
          description: "A failover would change which real servers clients reach. `lvs-doctor` there names the repair."
      - alert: LvsQuorumLost
        expr: tcpcheck_quorum == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Too few real servers of {{ $labels.service }} are alive"
          description: "`tcpcheck status` on {{ $labels.instance }} shows which servers are down, since when and why."
      - alert: LvsVipUnreachable
        expr: tcpcheck_vip_unreachable == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The real servers of {{ $labels.service }} no longer respond at the VIP"
          description: "Run `rs-prep check` on them. If a new firewall rule blocks only the director, restart tcpcheck on {{ $labels.instance }}."
      - alert: LvsRealServerDown
        expr: tcpcheck_server_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Real server {{ $labels.server }} of {{ $labels.service }} is down"
          description: "`tcpcheck status` on {{ $labels.instance }} shows why its health check fails."
      - alert: LvsRealServerDrainedForLong
        expr: tcpcheck_server_drained == 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "Real server {{ $labels.server }} of {{ $labels.service }} has been drained for a day"
          description: "If its maintenance is over: `tcpcheck resume {{ $labels.server }}`."
      - alert: LvsDaemonDown
        expr: up{job="lvs"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The daemon at {{ $labels.instance }} does not answer"
          description: "Run `systemctl status vrrpd tcpcheck` there. Without vrrpd, a healthy backup takes over. Without tcpcheck, servers that fail keep their clients while this director has the VIP."
      - alert: LvsConnectionTableOverloaded
        expr: >-
          sum by (cluster, instance) (ipvs_server_active_connections + ipvs_server_inactive_connections)
          / sum by (cluster, instance) (ipvs_connection_table_buckets) > 4
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize }} connections per hash bucket"
          description: "Every packet costs extra CPU time. `ipvsctl settings` says how to enlarge the table."
      - alert: LvsDoctorProblem # from `lvs-doctor --metrics`; the label severity is the problem's. Other rules cover the excluded codes.
        expr: lvs_doctor_problems{code!~"split-brain|vrrp-fault|vip-unset|flapping|quorum-lost|server-down|conn_tab_bits|directors-differ"} > 0
        for: 5m
        annotations:
          summary: "lvs-doctor reports {{ $labels.code }} on {{ $labels.instance }}"
          description: "Run `lvs-doctor` there for the cause and the fix."
      - alert: LvsDoctorIncomplete
        expr: lvs_doctor_unknown_checks > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "lvs-doctor cannot run all checks on {{ $labels.instance }}"
          description: "Run `lvs-doctor` there as root to see which."
      - alert: LvsMetricsStale
        expr: time() - node_textfile_mtime_seconds{file=~".*(vrrpd|tcpcheck|ipvsctl|lvs-doctor)[.]prom"} > 300
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} has not been written for {{ $value | humanizeDuration }}"
          description: "The daemon or the job that writes its metrics file is not running."
      - alert: LvsNotifyScriptFailed
        expr: vrrpd_notify_script_failed == 1 or tcpcheck_notify_script_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "The {{ $labels.keyword }} script of {{ $labels.subject }} failed on {{ $labels.instance }}"
          description: "`vrrpd status` or `tcpcheck status` shows its exit status and its last line of stderr."
