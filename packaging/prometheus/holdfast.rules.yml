# Alerting rules for Holdfast; see docs/operate/prometheus.md.
# They expect one job for each cluster, with a name that begins with "holdfast".
groups:
  # A server that is dead cannot report anything, so these rules do not depend on the agents.
  - name: holdfast-reachable
    rules:
      - alert: HoldfastNotScraped
        expr: absent(up{job=~"holdfast.*"})
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Prometheus has no Holdfast server among its targets.
          description: None of the other rules can fire. Check the job in prometheus.yml.

      - alert: HoldfastServerDown
        expr: up{job=~"holdfast.*"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The agent at {{ $labels.instance }} does not answer Prometheus.
          description: The server or its agent is down, or it refuses the certificate. Run `holdfast cluster status` on another server.

      - alert: HoldfastAgentRestarting
        expr: changes(holdfast_start_time_seconds[15m]) >= 3
        labels:
          severity: warning
        annotations:
          summary: The agent at {{ $labels.instance }} has started {{ $value }} times in 15 minutes.
          description: Run `journalctl -u holdfast` on that server to see why it ends.

      - alert: HoldfastPeerSilent
        expr: max by (job, instance, peer) (holdfast_peer_up) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} receives no heartbeats from {{ $labels.peer }} on any network.'
          description: Check whether that server is running, and whether UDP port 4800 is open.

  - name: holdfast-modules
    rules:
      # A secondary is Ready too, but serves nobody.
      - alert: HoldfastModuleDown
        expr: |
          count by (job, module) (holdfast_module_state)
            unless count by (job, module) (holdfast_module_state{readiness="Ready", state!="SECOND"})
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No server that Prometheus reaches is serving {{ $labels.module }}.
          description: Run `holdfast status` to see why.

      - alert: HoldfastModuleNotReady
        expr: holdfast_module_ready == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.module }} has not been Ready on {{ $labels.instance }} for 15 minutes.'
          description: Run `holdfast status` on that server to see why.

      # Unlike a counter, the time also shows a takeover that happened before the first scrape of a new agent.
      - alert: HoldfastTookOver
        expr: time() - holdfast_last_takeover_timestamp_seconds{kind="failure"} < 900
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has taken over {{ $labels.module }} after a failure.'
          description: The console shows the cause, and how long clients waited.

      - alert: HoldfastModuleRestarting
        expr: sum by (job, instance, module) (increase(holdfast_module_actions_total{action=~"restart|stopstart"}[1h])) > 1.5
        labels:
          severity: warning
        annotations:
          summary: Holdfast has restarted {{ $labels.module }} on {{ $labels.instance }} more than once within an hour.
          description: Run `holdfast events` on that server to see which check fails.

  - name: holdfast-mirrors
    rules:
      - alert: HoldfastMirrorAlone
        expr: holdfast_replica_alone == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Only {{ $labels.instance }} has the current data of {{ $labels.module }}.
          description: No server can take over until the secondary is in sync again. Run `holdfast status` on both.

      - alert: HoldfastSecondaryBehind
        expr: holdfast_replica_lag_seconds > 30 unless holdfast_replica_alone == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: The secondary of {{ $labels.module }} is {{ $value | humanizeDuration }} behind.
          description: Check its disk and the replication network.

      - alert: HoldfastSlowWrites
        expr: histogram_quantile(0.99, rate(holdfast_replica_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: One in a hundred synchronous writes of {{ $labels.module }} waits more than 250 ms for the secondary.
          description: Check its disk and the replication network.

      - alert: HoldfastDistantCopyBehind
        expr: holdfast_replica_distant_lag_seconds > 300 or holdfast_replica_distant_connected == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The distant copy of {{ $labels.module }} on {{ $labels.node }} is disconnected, or more than 5 minutes behind.
          description: Check that server and the line to it.

      - alert: HoldfastArbiterSilent
        expr: holdfast_mirror_arbiter_answers == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.instance }} cannot use the arbiter of {{ $labels.module }}.'
          description: The mirror keeps serving, but no server can take over.

  # Both servers of a mirror report its backups, so these rules also fire while one of them is dead.
  - name: holdfast-backups
    rules:
      - alert: HoldfastBackupMissing
        expr: max by (job, module) (holdfast_backup_overdue + holdfast_backup_failed) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A backup of {{ $labels.module }} was missed or has failed.
          description: Run `holdfast status` to see why, and how old the latest one is.

      - alert: HoldfastBackupDoesNotStart
        expr: max by (job, module) (holdfast_backup_rehearsal_failed) == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The application of {{ $labels.module }} did not start on its backup.
          description: Run `holdfast status` to see why, and `holdfast backup rehearse` to try again.

  - name: holdfast-alerts
    rules:
      # Everything that an agent reports itself. The severity is the agent's.
      - alert: HoldfastAlert
        expr: holdfast_alert_open
        for: 30s
        annotations:
          summary: '{{ $labels.instance }} reports {{ $labels.id }}.'
          description: Run `holdfast status` on that server for the whole message.
