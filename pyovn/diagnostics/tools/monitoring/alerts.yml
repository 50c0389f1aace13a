# Example alert rules for the metrics of `pyovn metrics`, in a job named ovn. Adjust the thresholds to your network.
groups:
  - name: ovn
    rules:
      - alert: OvnMetricsMissing
        expr: up{job="ovn"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no metrics: the machine, pyovn metrics or all its daemons are down."

      - alert: OvnCollectorFailing
        expr: ovn_collector_success == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.collector }} metrics of {{ $labels.instance }} are missing. Run pyovn metrics there for the reason."

      - alert: OvnDaemonDown
        expr: ovn_daemon_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.daemon }} on {{ $labels.instance }} does not answer."

      # A node whose database was stopped no longer looks like a host or central node, so its daemons vanish from the metrics.
      - alert: OvnDaemonGone
        expr: (max_over_time(ovn_daemon_up[1d]) unless ovn_daemon_up) and on (job, instance) up == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.daemon }} no longer runs on {{ $labels.instance }}."

      - alert: OvnDatabaseUnavailable
        expr: ovn_database_connected == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.database }} on {{ $labels.instance }} does not answer, or is not connected to a majority of its cluster."

      - alert: OvnDiskNearlyFull
        expr: ovn_database_free_bytes < 100 * 1024 * 1024
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.file }} on {{ $labels.instance }} is nearly full. On a full disk, the database refuses every change."

      # Only the leader notices every kind of absence, so one alert combines the views of all members.
      - alert: OvnClusterMemberAbsent
        expr: min by (job, database, server, address) (ovn_cluster_member_connected) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The server {{ $labels.server }} of {{ $labels.database }} at {{ $labels.address }} is absent, but still counts toward the majority."

      - alert: OvnSecondCluster
        expr: ovn_cluster_id_conflict == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The server of {{ $labels.database }} on {{ $labels.instance }} has formed a second cluster. Run pyovn doctor there."

      - alert: OvnReplicationStopped
        expr: ovn_replication_connected == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The backup server or relay {{ $labels.daemon }} on {{ $labels.instance }} does not follow its source."

      - alert: OvnRelayNotListening
        expr: ovn_relay_closed_listeners > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Hosts cannot connect to the relay on {{ $labels.instance }}. Run pyovn doctor there for the reason."

      - alert: OvnControllerDisconnected
        expr: ovn_controller_connected == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "ovn-controller on {{ $labels.instance }} is not connected to the southbound database."

      - alert: OvnHostUnusable
        expr: ovn_controller_ready == 0 and ovn_controller_connected == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is not a usable chassis. Run ovn-appctl -t ovn-controller chassis-status there for the reason."

      - alert: OvnTunnelEndpointUnusable
        expr: ovn_tunnel_endpoint_usable == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The tunnel endpoint of {{ $labels.instance }} is not one of its addresses, so other hosts cannot reach its VMs."

      # All peers of a failed host report it, so one alert combines their views.
      - alert: OvnTunnelDown
        expr: count by (job, peer) (ovs_bfd_up == 0)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "BFD to the tunnel endpoint {{ $labels.peer }} is down on {{ $value }} interfaces."

      - alert: OvnNextHopDown
        expr: min by (job, port, peer) (ovn_route_bfd_up) == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "BFD from the router port {{ $labels.port }} to {{ $labels.peer }} is down, so its routes are not used."

      - alert: OvnUplinkDown
        expr: ovn_uplink_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The bridge {{ $labels.bridge }} on {{ $labels.instance }} has no working uplink to the physical network {{ $labels.network }}."

      - alert: OvnGatewayYielded
        expr: ovn_gateway_yielding == 1 unless ovn_gateway_drained == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The gateway {{ $labels.instance }} has lost an uplink, and has yielded its ports. Run pyovn doctor there."

      - alert: OvnGatewayCannotYield
        expr: ovn_gateway_blocked == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateway {{ $labels.instance }} is drained or has lost an uplink, but has not yielded its ports. Run pyovn doctor there."

      - alert: OvnGatewayCopiesMissing
        expr: ovn_gateway_missing_copies > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A failover of the gateway {{ $labels.instance }} would break {{ $value }} connections, because its standby has no room for their copies. Run pyovn doctor there."

      - alert: OvnGatewayLeftDrained
        expr: ovn_gateway_drained == 1
        for: 24h
        labels: {severity: warning}
        annotations:
          summary: "The gateway {{ $labels.instance }} has been drained for a day. Run pyovn undrain there when the maintenance is over."

      - alert: OvnUnderlayDown
        expr: ovn_underlay_up == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The link of the tunnel endpoint of {{ $labels.instance }} is down, so other hosts cannot reach its VMs."

      # A busy network always has a change in progress, so both rules compare with the number of two minutes ago.
      # A restore lowers the numbers, so they also compare with the lowest number since then.
      - alert: OvnNorthdLagging
        expr: |
          ovn_configuration_number{at="southbound"}
            < ignoring (at) ovn_configuration_number{at="northbound"} offset 2m
            < ignoring (at) min_over_time(ovn_configuration_number{at="northbound"}[2m])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "ovn-northd is more than two minutes behind the northbound database."

      # The part after `or` finds a host that still reports its higher number from before a restore.
      - alert: OvnHostLagging
        expr: |
          ovn_chassis_configuration_number
            < ignoring (at, chassis) group_left () ovn_configuration_number{at="southbound"} offset 2m
            < ignoring (at, chassis) group_left () min_over_time(ovn_configuration_number{at="southbound"}[2m])
          or min_over_time(ovn_chassis_configuration_number[2m])
            > ignoring (at, chassis) group_left () max_over_time(ovn_configuration_number{at="northbound"}[2m])
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Chassis {{ $labels.chassis }} is more than two minutes behind the southbound database."

      - alert: OvnRowsRefused
        expr: ovn_daemon_refused_rows > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A database refuses rows of {{ $labels.daemon }} on {{ $labels.instance }}. The daemon's log names them."

      - alert: OvnIpsecMisconfigured
        expr: ovs_ipsec_problems > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Tunnels of {{ $labels.instance }} cannot be encrypted. Run ovs-appctl -t ovs-monitor-ipsec tunnels/problems there."

      # A start has a few long iterations.
      - alert: OvnLongLoopIterations
        expr: increase(ovn_daemon_long_iterations_total[10m]) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.daemon }} on {{ $labels.instance }} is often unresponsive for a second or longer."

      - alert: OvnSlowPathLoss
        expr: rate(ovs_datapath_lost_packets_total[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The slow path of {{ $labels.instance }} is overloaded and loses packets."

      - alert: OvnPortsUnguarded
        expr: ovs_datapath_unguarded_ports > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Guests on {{ $value }} ports of {{ $labels.instance }} can pass ACLs with crafted offloads; run pyovn doctor there."

      - alert: OvnConntrackTableNearlyFull
        expr: ovs_conntrack_connections / ovs_conntrack_limit > 0.7
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The connection table of {{ $labels.instance }} is {{ $value | humanizePercentage }} full."

      - alert: OvnConntrackZoneNearlyFull
        expr: ovs_conntrack_zone_connections / ovs_conntrack_zone_limit > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Conntrack zone {{ $labels.zone }} ({{ $labels.owner }}) on {{ $labels.instance }} is {{ $value | humanizePercentage }} full."

      - alert: OvnCertificateExpiring
        expr: ovn_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.file }} on {{ $labels.instance }} expires within 30 days, or has expired."
