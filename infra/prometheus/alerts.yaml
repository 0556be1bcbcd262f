# Alert rules for Strandline pipelines; see docs/guides/monitoring.md, which also explains the labels in `by` and `on`. Adjust the
# durations and thresholds to the delay that your events can tolerate.
#
# One incident raises one critical alert. A cause comes before its symptoms in this file, has a `for` that is no longer than theirs,
# and silences them through the series ALERTS. Keep that order. Only an alert that fires silences another, so that a cause which
# comes and goes cannot hide a lasting symptom.
groups:
  - name: strandline
    rules:
      - alert: StrandlineSourceAway
        expr: max by (pipeline, cluster, namespace, job, environment, env) (strandline_source_connected) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.pipeline }} has no connection to its database'
          description: The server is down, or refuses new connections. The pipeline keeps reconnecting. Run `strandline status` for the error.

      # A supervisor replaces a failed process, and few scrapes see the failure. One is enough: the alert then lasts until there is
      # an owner. If none sees it in time, StrandlineNoOwner fires instead, and explains the test of the epoch.
      - alert: StrandlineFailed
        expr: |
          (
            max by (pipeline, cluster, namespace, job, environment, env) (strandline_state{state="failed"}) == 1
            or max by (pipeline, cluster, namespace, job, environment, env) (max_over_time(strandline_state{state="failed"}[6h])) == 1
              and on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertname="StrandlineFailed"}
          )
          unless (
            max by (pipeline, cluster, namespace, job, environment, env) (strandline_owner) > 0
            unless max by (pipeline, cluster, namespace, job, environment, env) (strandline_epoch)
              - max by (pipeline, cluster, namespace, job, environment, env) (max_over_time(strandline_epoch[6h] offset 1m)) > 2
          )
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname=~"Strandline(SourceAway|NoOwner)"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The pipeline {{ $labels.pipeline }} has stopped with an error
          description: Run `strandline status`, or read the end of the process log, for the error code and remedy.

      # When all processes are gone, no series reports 0, so this covers the pipelines seen in the last six hours. A process that
      # keeps being restarted can own a pipeline for a moment each time. That raises the epoch, and does not count as an owner.
      - alert: StrandlineNoOwner
        expr: |
          max by (pipeline, cluster, namespace, job, environment, env) (last_over_time(strandline_owner[6h])) * 0
          unless (
            max by (pipeline, cluster, namespace, job, environment, env) (strandline_owner) > 0
            unless max by (pipeline, cluster, namespace, job, environment, env) (strandline_epoch)
              - max by (pipeline, cluster, namespace, job, environment, env) (max_over_time(strandline_epoch[6h] offset 1m)) > 2
          )
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname=~"Strandline(SourceAway|Failed)"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No process owns the pipeline {{ $labels.pipeline }}
          description: Its processes are dead, keep exiting, or are repairing a gap. No events are delivered, and the log is growing. Run `strandline status` for the cause.

      - alert: StrandlineLettersUnavailable
        expr: |
          min by (pipeline, cluster, namespace, job, environment, env) (strandline_letters_available) == 0
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname="StrandlineSourceAway"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The dead-letter table of {{ $labels.pipeline }} is unreachable
          description: Keys that need it are blocked, and the window will fill up. Check that database and the network.

      # The counters show one process that cannot save while the owners of other partitions can.
      - alert: StrandlineCommitsFailing
        expr: |
          (
            max by (pipeline, cluster, namespace, job, environment, env) (strandline_offsets_available) == 0
            or max by (pipeline, cluster, namespace, job, environment, env) (
              increase(strandline_commits_total{outcome="failed"}[1m]) > 0
              unless ignoring (outcome) increase(strandline_commits_total{outcome="saved"}[1m]) > 0
            ) and max by (pipeline, cluster, namespace, job, environment, env) (strandline_unsaved_events) > 0
          )
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname=~"Strandline(SourceAway|LettersUnavailable)"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: The offset of {{ $labels.pipeline }} cannot be saved
          description: Delivery continues for one window, then pauses. A crash would redeliver those events. Check the offset store.

      - alert: StrandlineBreakerOpen
        expr: |
          max by (pipeline, cluster, namespace, job, environment, env) (strandline_breaker_state{state="open"}) == 1
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname=~"Strandline(SourceAway|LettersUnavailable|CommitsFailing)"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The circuit breaker of {{ $labels.pipeline }} is open
          description: Handler calls keep failing, in an outage or from a bug. Events wait in the log. Run `strandline status` for the cause.

      # One hung call on a quiet outbox is left to the warning of the same name.
      - alert: StrandlineHungHandlers
        expr: |
          max by (pipeline, cluster, namespace, job, environment, env) (strandline_hung_handlers) > 1
          and sum by (pipeline, cluster, namespace, job, environment, env) (increase(strandline_events_succeeded_total[2m])) == 0
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname=~"Strandline(SourceAway|LettersUnavailable|CommitsFailing|BreakerOpen)"}
        for: 6m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} hung handlers, and none succeeds'
          description: Fix the service that they wait for, and restart the process if they do not return. In a handler of your own, pass ctx.signal to every call that can block.

      - alert: StrandlineHaltedKeys
        expr: max by (pipeline, cluster, namespace, job, environment, env) (strandline_keys{state=~"halted|full"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Halted keys keep the offset of {{ $labels.pipeline }} from advancing
          description: They failed permanently, and the dead-letter table is full or not configured. Fix the cause, then run `strandline retry-all`.

      # One poison event on a quiet outbox is left to StrandlineParkedKeys. A rate limit of all keys opens no breaker.
      - alert: StrandlineNothingSucceeds
        expr: |
          (
            sum by (pipeline, cluster, namespace, job, environment, env) (increase(strandline_letters_stored_total{reason!~"overflow|operator"}[5m])) > 2
            or max by (pipeline, cluster, namespace, job, environment, env) (avg_over_time(strandline_throttled[5m]) > 0.5 and strandline_throttled offset 5m >= 0)
          )
          and sum by (pipeline, cluster, namespace, job, environment, env) (increase(strandline_events_succeeded_total[5m])) == 0
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname=~"Strandline(SourceAway|LettersUnavailable|CommitsFailing|Failed|NoOwner|BreakerOpen|HaltedKeys)"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Every event of {{ $labels.pipeline }} is being parked, skipped or rate-limited
          description: No handler has succeeded for five minutes. Run `strandline status` for the error. Once parked keys can succeed, run `strandline retry-all`.

      - alert: StrandlineUndeliveredRows
        expr: max by (pipeline, cluster, namespace, job, environment, env) (strandline_undelivered_rows) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $value }} outbox rows of {{ $labels.pipeline }} were never delivered'
          description: The log will not deliver them. Stop the pipeline, run `strandline verify --repair`, and start it again.

      # A small log or a low limit is always within 1 GB, so the margin must also be under half of the retained log.
      # Both figures must come from one process, because each polls at its own time.
      - alert: StrandlinePurgeNear
        expr: |
          min by (pipeline, cluster, namespace, job, environment, env) (
            strandline_log_purge_distance_bytes < 1e9
            and 2 * strandline_log_purge_distance_bytes < strandline_log_retained_bytes
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The server is {{ $value | humanize1024 }}B from removing log that {{ $labels.pipeline }} needs
          description: Raise max_slot_wal_keep_size or binlog_expire_logs_seconds now, then run `strandline status` to see why the pipeline is behind.

      # A process must have stood by for five minutes, so the overlap of a rolling deploy does not count as a standby.
      - alert: StrandlineStandbyLost
        expr: |
          max by (pipeline, cluster, namespace, job, environment, env) (max_over_time((
            min_over_time(strandline_state{state="standby"}[5m]) and strandline_state{state="standby"} offset 5m == 1
          )[6h:1m])) == 1
          unless max by (pipeline, cluster, namespace, job, environment, env) (
            strandline_state{state="standby"} == 1 unless ignoring (state) strandline_source_connected == 0
          )
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", severity="critical", alertname=~"Strandline.+", alertname!="StrandlinePurgeNear"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has no standby that could take over'
          description: Its standby has died, or cannot log in to the database. Run `strandline status`, and read the log of the standby.

      - alert: StrandlineLagging
        expr: |
          max by (pipeline, cluster, namespace, job, environment, env) (strandline_lag_seconds) > 60
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", severity="critical", alertname=~"Strandline.+", alertname!="StrandlinePurgeNear"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The pipeline {{ $labels.pipeline }} is {{ $value | humanizeDuration }} behind
          description: Handlers are slower than the writers, or one key is slow or waits. Run `strandline status` to see which.

      # The events of a held key leave the lag when they overflow, but a forgotten hold must still be noticed.
      - alert: StrandlineOldEvent
        expr: |
          (
            max by (pipeline, cluster, namespace, job, environment, env) (strandline_oldest_unsettled_age_seconds) > 900
            or 900 + 0 * max by (pipeline, cluster, namespace, job, environment, env) (
              min_over_time(strandline_keys{state="held"}[15m]) > 0 and strandline_keys{state="held"} offset 15m > 0
            )
          )
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", severity="critical", alertname=~"Strandline.+", alertname!="StrandlinePurgeNear"}
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: An event of {{ $labels.pipeline }} has waited for at least {{ $value | humanizeDuration }}
          description: Its key is slow, failing, deferred, hung, halted or held. Run `strandline status` to find the key.

      - alert: StrandlineStuckKey
        expr: max by (pipeline, cluster, namespace, job, environment, env) (strandline_stuck_age_seconds) > 300
        labels: { severity: warning }
        annotations:
          summary: A handler of {{ $labels.pipeline }} has been running for {{ $value | humanizeDuration }}
          description: Its key is blocked until the handler returns. Run `strandline status` to find the key.

      - alert: StrandlineHungHandlers
        expr: |
          max by (pipeline, cluster, namespace, job, environment, env) (strandline_hung_handlers) > 0
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname="StrandlineHungHandlers", severity="critical"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} hung handlers'
          description: Their keys keep the offset from advancing. Set handlerTimeout, and pass ctx.signal to every call that can block.

      - alert: StrandlineGroupsFailing
        expr: max by (pipeline, cluster, namespace, job, environment, env) (strandline_groups{state="failing"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} failing groups'
          description: Their events wait, and resume when their destination recovers. strandline status names them.

      - alert: StrandlineFailingKey
        expr: |
          max by (pipeline, cluster, namespace, job, environment, env) (strandline_failing_age_seconds) > 600
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", alertname=~"Strandline(SourceAway|BreakerOpen)"}
        labels: { severity: warning }
        annotations:
          summary: An event of {{ $labels.pipeline }} has been failing for {{ $value | humanizeDuration }}
          description: The event is being retried, or its key is halted. Run `strandline status` for the key and the error.

      - alert: StrandlineParkedKeys
        expr: max by (pipeline, cluster, namespace, job, environment, env) (strandline_parked_keys) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} parked keys'
          description: Their events are waiting in the dead-letter table. Run `strandline dead-letters list` for the errors.

      # Postgres keeps its log for the slot until the disk is full, or invalidates the slot at max_slot_wal_keep_size.
      - alert: StrandlineSlotGrows
        expr: |
          max by (pipeline, cluster, namespace, job, environment, env) (strandline_log_retained_bytes) > 10e9
          and on (pipeline, cluster, namespace, job, environment, env) max by (pipeline, cluster, namespace, job, environment, env) (deriv(strandline_log_retained_bytes[15m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The server retains {{ $value | humanize1024 }}B of log for {{ $labels.pipeline }}, and it is growing
          description: On Postgres, run `strandline status` to see what holds the slot back. On MySQL, this is the size of all binlogs.

      # The alerts on log size and parked keys use polled values, which keep their last value while a server is unreachable.
      - alert: StrandlineServersUnseen
        expr: |
          min by (pipeline, cluster, namespace, job, environment, env) (strandline_server_look_age_seconds) > 300
          unless on (pipeline, cluster, namespace, job, environment, env) ALERTS{alertstate="firing", severity="critical", alertname=~"Strandline.+", alertname!="StrandlinePurgeNear"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The servers of {{ $labels.pipeline }} have not responded for {{ $value | humanizeDuration }}
          description: The metrics for log size and dead letters are stale. Run `strandline doctor`.
