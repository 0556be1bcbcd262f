# Alerts about pipelines. What to do for each: docs/reference/observing.md. Durations and limits are a start: set them to what your
# events may wait.
groups:
  - name: strandline
    rules:
      # Of one pipeline there is one owner among the processes that are scraped. Where all of them are gone nothing says 0:
      # then it is that there was one within the last six hours.
      - alert: StrandlineNoOwner
        expr: |
          sum by (pipeline) (strandline_owner) < 1
          or sum by (pipeline) (last_over_time(strandline_owner[6h])) * 0 unless sum by (pipeline) (strandline_owner)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No process owns the pipeline {{ $labels.pipeline }}
          description: Nothing is read, and the log grows. Look at the logs of its processes and at `strandline doctor`.

      - alert: StrandlineFailed
        expr: max by (pipeline, instance) (strandline_state{state="failed"}) == 1
        labels: { severity: critical }
        annotations:
          summary: The pipeline {{ $labels.pipeline }} has stopped with an error on {{ $labels.instance }}
          description: The error has a code and a remedy. `strandline status` and the last line of its log have it.

      - alert: StrandlineLagging
        expr: max by (pipeline) (strandline_lag_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The pipeline {{ $labels.pipeline }} is {{ $value | humanizeDuration }} behind
          description: Handlers are slower than what is written, or one key holds the window.

      - alert: StrandlineOldEvent
        expr: max by (pipeline) (strandline_oldest_unsettled_age_seconds) > 900
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: An event of {{ $labels.pipeline }} has waited for {{ $value | humanizeDuration }}
          description: Its key fails, is stuck or is halted. `strandline status` names it.

      - alert: StrandlineStuckKey
        expr: max by (pipeline) (strandline_stuck_age_seconds) > 300
        labels: { severity: warning }
        annotations:
          summary: A handler of {{ $labels.pipeline }} has not ended for {{ $value | humanizeDuration }}
          description: Its key waits until it has ended. `strandline status` names it.

      - alert: StrandlineHungHandlers
        expr: max by (pipeline) (strandline_hung_handlers) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} hung handlers'
          description: Their keys hold the log. Set handlerTimeout, and pass ctx.signal to whatever the handler waits for.

      - alert: StrandlineBreakerOpen
        expr: max by (pipeline) (strandline_breaker_state{state="open"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The circuit breaker of {{ $labels.pipeline }} is open
          description: The destination is failing. Events wait in the log, and delivery resumes when it recovers.

      # One poison event on a quiet outbox is left to StrandlineParkedKeys.
      - alert: StrandlineNothingSucceeds
        expr: |
          sum by (pipeline) (increase(strandline_letters_stored_total{reason!~"overflow|operator"}[5m])) > 2
          and sum by (pipeline) (increase(strandline_events_succeeded_total[5m])) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Every event of {{ $labels.pipeline }} is being parked or skipped
          description: No handler has succeeded for five minutes. Correct the cause, then run `strandline retry-all`.

      - alert: StrandlineFailingKey
        expr: max by (pipeline) (strandline_failing_age_seconds) > 600
        labels: { severity: warning }
        annotations:
          summary: An event of {{ $labels.pipeline }} has been failing for {{ $value | humanizeDuration }}
          description: It is tried again, or its key is halted. `strandline status` names key and error.

      - alert: StrandlineHaltedKeys
        expr: max by (pipeline) (strandline_keys{state=~"halted|full"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Keys of {{ $labels.pipeline }} hold their place in the log
          description: They failed for good without a dead-letter table, or it has no room. The log can't be released.

      - alert: StrandlineParkedKeys
        expr: max by (pipeline) (strandline_parked_keys) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.pipeline }} has {{ $value }} parked keys'
          description: Their events wait in the dead-letter table. `strandline dead-letters list` shows why.

      - alert: StrandlineCommitsFailing
        expr: |
          sum by (pipeline) (increase(strandline_commits_total{outcome="failed"}[2m])) > 0
          and on (pipeline) max by (pipeline) (strandline_unsaved_events) > 0
          or max by (pipeline) (strandline_offsets_available) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Offsets of {{ $labels.pipeline }} can not be saved
          description: Work goes on within the window; a crash now delivers all of it again, and the log is not released.

      - alert: StrandlineLettersUnavailable
        expr: min by (pipeline) (strandline_letters_available) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The dead-letter table of {{ $labels.pipeline }} does not answer
          description: Keys that need it hold their events, and the window fills up.

      # Postgres keeps its log for the slot until the disk is full, or gives the slot up at a limit.
      - alert: StrandlineSlotGrows
        expr: |
          max by (pipeline) (strandline_log_retained_bytes) > 10e9
          and on (pipeline) max by (pipeline) (deriv(strandline_log_retained_bytes[15m])) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The server keeps {{ $value | humanize1024 }}B of log for {{ $labels.pipeline }}, and more by the minute
          description: On Postgres what holds the slot is in `strandline status`. On MySQL it is all binlogs together.

      # A server that has little log, or a small limit, is always near: what counts is that more is needed than is left.
      - alert: StrandlinePurgeNear
        expr: |
          min by (pipeline) (strandline_log_purge_distance_bytes) < 1e9
          and on (pipeline)
          2 * min by (pipeline) (strandline_log_purge_distance_bytes) < max by (pipeline) (strandline_log_retained_bytes)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The server is {{ $value | humanize1024 }}B from removing log that {{ $labels.pipeline }} needs
          description: Raise max_slot_wal_keep_size or binlog_expire_logs_seconds now, then see why it is behind.

      - alert: StrandlineSourceAway
        expr: max by (pipeline) (strandline_source_connected) == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.pipeline }} has no connection to its database'
          description: It tries again by itself. Look at the server and the network.

      # Those of the log's growth and end, and of parked keys, go by what the servers say: without an answer they say what it was.
      - alert: StrandlineServersUnseen
        expr: min by (pipeline) (strandline_server_look_age_seconds) > 300
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The servers of {{ $labels.pipeline }} have not answered for {{ $value | humanizeDuration }}
          description: What is told of log and dead letters is as old. `strandline doctor` says what is wrong.
