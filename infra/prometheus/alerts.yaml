# Alert rules for Strandline pipelines; see docs/guides/monitoring.md. Adjust the durations and thresholds to the delay
# that your events can tolerate.
groups:
  - name: strandline
    rules:
      # When all processes are gone, no series reports 0. The second line catches pipelines seen in the last six hours.
      - alert: StrandlineNoOwner
        expr: |
          sum by (pipeline) (strandline_owner) < 1
          or sum by (pipeline) (last_over_time(strandline_owner[6h])) * 0 unless sum by (pipeline) (strandline_owner)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No process owns the pipeline {{ $labels.pipeline }}
          description: No events are delivered, and the log is growing. Check the process logs and run `strandline doctor`.

      - alert: StrandlineFailed
        expr: max by (pipeline, instance) (strandline_state{state="failed"}) == 1
        labels: { severity: critical }
        annotations:
          summary: The pipeline {{ $labels.pipeline }} has stopped with an error on {{ $labels.instance }}
          description: Run `strandline status`, or read the end of the process log, for the error code and remedy.

      - alert: StrandlineLagging
        expr: max by (pipeline) (strandline_lag_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The pipeline {{ $labels.pipeline }} is {{ $value | humanizeDuration }} behind
          description: Handlers are slower than the writers, or one key is filling the window. Run `strandline status` to see which.

      - alert: StrandlineOldEvent
        expr: max by (pipeline) (strandline_oldest_unsettled_age_seconds) > 900
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: An event of {{ $labels.pipeline }} has waited for {{ $value | humanizeDuration }}
          description: Its key is failing, hung, halted or held. Run `strandline status` to find the key.

      - alert: StrandlineStuckKey
        expr: max by (pipeline) (strandline_stuck_age_seconds) > 300
        labels: { severity: warning }
        annotations:
          summary: A handler of {{ $labels.pipeline }} has been running for {{ $value | humanizeDuration }}
          description: Its key is blocked until the handler returns. Run `strandline status` to find the key.

      - alert: StrandlineHungHandlers
        expr: max by (pipeline) (strandline_hung_handlers) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} hung handlers'
          description: Their keys keep the offset from advancing. Set handlerTimeout, and pass ctx.signal to every call that can block.

      - alert: StrandlineBreakerOpen
        expr: max by (pipeline) (strandline_breaker_state{state="open"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The circuit breaker of {{ $labels.pipeline }} is open
          description: The destination is failing. Events wait in the log, and delivery resumes when it recovers.

      - alert: StrandlineGroupsFailing
        expr: max by (pipeline) (strandline_groups{state="failing"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} failing groups'
          description: Their events wait, and resume when their destination recovers. strandline status names them.

      # One poison event on a quiet outbox is left to StrandlineParkedKeys.
      - alert: StrandlineNothingSucceeds
        expr: |
          sum by (pipeline) (increase(strandline_letters_stored_total{reason!~"overflow|operator"}[5m])) > 2
          and sum by (pipeline) (increase(strandline_events_succeeded_total[5m])) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Every event of {{ $labels.pipeline }} is being parked or skipped
          description: No handler has succeeded for five minutes. Fix the cause, then run `strandline retry-all`.

      - alert: StrandlineFailingKey
        expr: max by (pipeline) (strandline_failing_age_seconds) > 600
        labels: { severity: warning }
        annotations:
          summary: An event of {{ $labels.pipeline }} has been failing for {{ $value | humanizeDuration }}
          description: The event is being retried, or its key is halted. Run `strandline status` for the key and the error.

      - alert: StrandlineHaltedKeys
        expr: max by (pipeline) (strandline_keys{state=~"halted|full"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Halted keys keep the offset of {{ $labels.pipeline }} from advancing
          description: They failed permanently, and the dead-letter table is full or not configured. Fix the cause, then run `strandline retry-all`.

      - alert: StrandlineParkedKeys
        expr: max by (pipeline) (strandline_parked_keys) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} parked keys'
          description: Their events are waiting in the dead-letter table. Run `strandline dead-letters list` for the errors.

      - alert: StrandlineCommitsFailing
        expr: |
          sum by (pipeline) (increase(strandline_commits_total{outcome="failed"}[2m])) > 0
          and on (pipeline) max by (pipeline) (strandline_unsaved_events) > 0
          or max by (pipeline) (strandline_offsets_available) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The offset of {{ $labels.pipeline }} cannot be saved
          description: Delivery continues for one window, then pauses. A crash would redeliver those events. Check the offset store.

      - alert: StrandlineLettersUnavailable
        expr: min by (pipeline) (strandline_letters_available) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The dead-letter table of {{ $labels.pipeline }} is unreachable
          description: Keys that need it are blocked, and the window will fill up. Check that database and the network.

      # Postgres keeps its log for the slot until the disk is full, or invalidates the slot at max_slot_wal_keep_size.
      - alert: StrandlineSlotGrows
        expr: |
          max by (pipeline) (strandline_log_retained_bytes) > 10e9
          and on (pipeline) max by (pipeline) (deriv(strandline_log_retained_bytes[15m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The server retains {{ $value | humanize1024 }}B of log for {{ $labels.pipeline }}, and it is growing
          description: On Postgres, run `strandline status` to see what holds the slot back. On MySQL, this is the size of all binlogs.

      # A small log or a low limit is always within 1 GB, so the margin must also be under half of the retained log.
      - alert: StrandlinePurgeNear
        expr: |
          min by (pipeline) (strandline_log_purge_distance_bytes) < 1e9
          and on (pipeline)
          2 * min by (pipeline) (strandline_log_purge_distance_bytes) < max by (pipeline) (strandline_log_retained_bytes)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The server is {{ $value | humanize1024 }}B from removing log that {{ $labels.pipeline }} needs
          description: Raise max_slot_wal_keep_size or binlog_expire_logs_seconds now, then run `strandline status` to see why the pipeline is behind.

      - alert: StrandlineSourceAway
        expr: max by (pipeline) (strandline_source_connected) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.pipeline }} has no connection to its database'
          description: The pipeline keeps reconnecting. Check the database server and the network.

      # The alerts on log size and parked keys use polled values, which keep their last value while a server is unreachable.
      - alert: StrandlineServersUnseen
        expr: min by (pipeline) (strandline_server_look_age_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The servers of {{ $labels.pipeline }} have not responded for {{ $value | humanizeDuration }}
          description: The metrics for log size and dead letters are stale. Run `strandline doctor`.
