# promtool test rules: each alert fires where it should, when it should, and stays quiet where all is well.
rule_files: [alerts.yaml]
evaluation_interval: 30s

tests:
  - name: all is well
    interval: 30s
    input_series:
      - { series: 'strandline_owner{pipeline="shop",instance="a"}', values: '1x60' }
      - { series: 'strandline_owner{pipeline="shop",instance="b"}', values: '0x60' }
      - { series: 'strandline_state{pipeline="shop",instance="a",state="failed"}', values: '0x60' }
      - { series: 'strandline_lag_seconds{pipeline="shop",instance="a"}', values: '0.2x60' }
      - { series: 'strandline_oldest_unsettled_age_seconds{pipeline="shop",instance="a"}', values: '0.2x60' }
      - { series: 'strandline_stuck_age_seconds{pipeline="shop",instance="a"}', values: '0x60' }
      - { series: 'strandline_failing_age_seconds{pipeline="shop",instance="a"}', values: '20x60' }
      - { series: 'strandline_keys{pipeline="shop",instance="a",state="halted"}', values: '0x60' }
      - { series: 'strandline_parked_keys{pipeline="shop",instance="a"}', values: '0x60' }
      - { series: 'strandline_commits_total{pipeline="shop",instance="a",outcome="failed"}', values: '3x60' }
      - { series: 'strandline_unsaved_events{pipeline="shop",instance="a"}', values: '40x60' }
      - { series: 'strandline_letters_available{pipeline="shop",instance="a"}', values: '1x60' }
      - { series: 'strandline_log_retained_bytes{pipeline="shop",instance="a"}', values: '16000000+1000x60' }
      - {
          series: 'strandline_log_purge_distance_bytes{pipeline="shop",instance="a"}',
          values: '5000000000x60',
        }
      - { series: 'strandline_source_connected{pipeline="shop",instance="a"}', values: '1x60' }
      - { series: 'strandline_offsets_available{pipeline="shop",instance="a"}', values: '1x60' }
      - { series: 'strandline_server_look_age_seconds{pipeline="shop",instance="a"}', values: '15x60' }
      - { series: 'strandline_hung_handlers{pipeline="shop",instance="a"}', values: '0x60' }
      - {
          series: 'strandline_breaker_state{pipeline="shop",instance="a",state="open"}',
          values: '0x40 1x5 0x15',
        }
      # Events are skipped now and then, while others succeed.
      - {
          series: 'strandline_letters_stored_total{pipeline="shop",instance="a",reason="skipped"}',
          values: '0+1x60',
        }
      - { series: 'strandline_events_succeeded_total{pipeline="shop",instance="a"}', values: '0+100x60' }
      # A young server that has little log, of which nothing is needed any more; one whose slot may keep little.
      - { series: 'strandline_log_retained_bytes{pipeline="young",instance="a"}', values: '50000000x60' }
      - {
          series: 'strandline_log_purge_distance_bytes{pipeline="young",instance="a"}',
          values: '49990000x60',
        }
      - { series: 'strandline_log_retained_bytes{pipeline="small",instance="a"}', values: '16000000x60' }
      - {
          series: 'strandline_log_purge_distance_bytes{pipeline="small",instance="a"}',
          values: '500000000x60',
        }
    promql_expr_test:
      - { expr: 'count(ALERTS) or vector(0)', eval_time: 25m, exp_samples: [{ labels: '{}', value: 0 }] }

  - name: the owner is gone for more than two minutes
    interval: 30s
    input_series:
      - { series: 'strandline_owner{pipeline="shop",instance="a"}', values: '1 1 1 0x20' }
      - { series: 'strandline_owner{pipeline="shop",instance="b"}', values: '0x23' }
      # A take-over within the minute is none.
      - { series: 'strandline_owner{pipeline="mail",instance="a"}', values: '1 1 1 0x20' }
      - { series: 'strandline_owner{pipeline="mail",instance="b"}', values: '0 0 0 0 1x19' }
    alert_rule_test:
      - { eval_time: 2m, alertname: StrandlineNoOwner, exp_alerts: [] }
      - eval_time: 5m
        alertname: StrandlineNoOwner
        exp_alerts:
          - exp_labels: { severity: critical, pipeline: shop }
            exp_annotations:
              summary: No process owns the pipeline shop
              description: Its processes are dead, keep exiting, or are repairing a gap. No events are delivered, and the log is growing. Run `strandline status` for the cause.

  - name: all processes of a pipeline are gone
    interval: 30s
    input_series:
      - { series: 'strandline_owner{pipeline="shop",instance="a"}', values: '1 1 1 1 stale' }
      - { series: 'strandline_owner{pipeline="shop",instance="b"}', values: '0 0 0 0 stale' }
      - { series: 'strandline_owner{pipeline="mail",instance="a"}', values: '1x60' }
    promql_expr_test:
      - expr: 'sum by (alertname, pipeline) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="StrandlineNoOwner", pipeline="shop"}', value: 1 }]

  - name: a commit hangs, or its failures are far between
    interval: 30s
    input_series:
      - {
          series: 'strandline_commits_total{pipeline="shop",instance="a",outcome="failed"}',
          values: '0x4 1x40',
        }
      - { series: 'strandline_unsaved_events{pipeline="shop",instance="a"}', values: '5x44' }
      - { series: 'strandline_offsets_available{pipeline="shop",instance="a"}', values: '1x4 0x40' }
    promql_expr_test:
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="StrandlineCommitsFailing"}', value: 1 }]

  - name: nothing is heard of the servers
    interval: 30s
    input_series:
      - { series: 'strandline_server_look_age_seconds{pipeline="shop",instance="a"}', values: '0+30x60' }
      # Another process sees them.
      - { series: 'strandline_server_look_age_seconds{pipeline="mail",instance="a"}', values: '0+30x60' }
      - { series: 'strandline_server_look_age_seconds{pipeline="mail",instance="b"}', values: '15x60' }
    promql_expr_test:
      - expr: 'sum by (alertname, pipeline) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="StrandlineServersUnseen", pipeline="shop"}', value: 1 }]

  - name: a pipeline has failed
    interval: 30s
    input_series:
      - { series: 'strandline_state{pipeline="shop",instance="a",state="failed"}', values: '0 0 1x10' }
    alert_rule_test:
      - { eval_time: 30s, alertname: StrandlineFailed, exp_alerts: [] }
      - eval_time: 2m
        alertname: StrandlineFailed
        exp_alerts:
          - exp_labels: { severity: critical, pipeline: shop }
            exp_annotations:
              summary: The pipeline shop has stopped with an error
              description: Run `strandline status`, or read the end of the process log, for the error code and remedy.

  - name: it lags, and an event grows old
    interval: 30s
    input_series:
      - { series: 'strandline_lag_seconds{pipeline="shop",instance="a"}', values: '0+30x60' }
      - { series: 'strandline_oldest_unsettled_age_seconds{pipeline="shop",instance="a"}', values: '0+30x60' }
    promql_expr_test:
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="StrandlineLagging"}', value: 1 }]
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="StrandlineLagging"}', value: 1 }
          - { labels: '{alertname="StrandlineOldEvent"}', value: 1 }

  - name: a hold is forgotten after its events have overflowed
    interval: 30s
    input_series:
      - { series: 'strandline_oldest_unsettled_age_seconds{pipeline="shop",instance="a"}', values: '0x60' }
      - { series: 'strandline_keys{pipeline="shop",instance="a",state="held"}', values: '1x40 0x20' }
    promql_expr_test:
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 14m
        exp_samples: []
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="StrandlineOldEvent"}', value: 1 }
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 22m
        exp_samples: []

  - name: the destination limits all keys, and then only now and then
    interval: 30s
    input_series:
      - { series: 'strandline_throttled{pipeline="shop",instance="a"}', values: '0x20 1x40' }
      - {
          series: 'strandline_events_succeeded_total{pipeline="shop",instance="a"}',
          values: '0+5x20 100x19 101+1x20',
        }
    promql_expr_test:
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="StrandlineNothingSucceeds"}', value: 1 }
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 22m
        exp_samples: []

  - name: rows are undelivered until a repair
    interval: 30s
    input_series:
      - { series: 'strandline_undelivered_rows{pipeline="shop",instance="a"}', values: '0x10 2x10 0x10' }
    promql_expr_test:
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="StrandlineUndeliveredRows"}', value: 1 }
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 13m
        exp_samples: []

  - name: keys are in trouble
    interval: 30s
    input_series:
      - { series: 'strandline_stuck_age_seconds{pipeline="shop",instance="a"}', values: '0+30x60' }
      - { series: 'strandline_failing_age_seconds{pipeline="shop",instance="a"}', values: '0+30x60' }
      - { series: 'strandline_keys{pipeline="shop",instance="a",state="halted"}', values: '0x10 1x50' }
      - { series: 'strandline_keys{pipeline="shop",instance="a",state="backoff"}', values: '7x60' }
      - { series: 'strandline_parked_keys{pipeline="shop",instance="a"}', values: '2x60' }
      - { series: 'strandline_letters_available{pipeline="shop",instance="a"}', values: '1x20 0x40' }
    promql_expr_test:
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - expr: 'sum by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="StrandlineFailingKey"}', value: 1 }
          - { labels: '{alertname="StrandlineHaltedKeys"}', value: 1 }
          - { labels: '{alertname="StrandlineLettersUnavailable"}', value: 1 }
          - { labels: '{alertname="StrandlineParkedKeys"}', value: 1 }
          - { labels: '{alertname="StrandlineStuckKey"}', value: 1 }

  - name: commits fail while there is something to save
    interval: 30s
    input_series:
      - {
          series: 'strandline_commits_total{pipeline="shop",instance="a",outcome="failed"}',
          values: '0x10 0+10x20',
        }
      - {
          series: 'strandline_commits_total{pipeline="shop",instance="a",outcome="saved"}',
          values: '0+300x10 3000x20',
        }
      - { series: 'strandline_unsaved_events{pipeline="shop",instance="a"}', values: '5x30' }
    alert_rule_test:
      - { eval_time: 4m, alertname: StrandlineCommitsFailing, exp_alerts: [] }
      - eval_time: 10m
        alertname: StrandlineCommitsFailing
        exp_alerts:
          - exp_labels: { severity: critical, pipeline: shop }
            exp_annotations:
              summary: The offset of shop cannot be saved
              description: Delivery continues for one window, then pauses. A crash would redeliver those events. Check the offset store.

  - name: the log grows, its end comes near, and the database is away
    interval: 30s
    input_series:
      - { series: 'strandline_log_retained_bytes{pipeline="shop",instance="a"}', values: '0+500000000x60' }
      # Much, and no more than before.
      - { series: 'strandline_log_retained_bytes{pipeline="mail",instance="a"}', values: '20000000000x60' }
      - {
          series: 'strandline_log_purge_distance_bytes{pipeline="shop",instance="a"}',
          values: '25000000000-500000000x60',
        }
      - { series: 'strandline_source_connected{pipeline="shop",instance="a"}', values: '1x40 0x20' }
    promql_expr_test:
      - expr: 'sum by (alertname, pipeline) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: []
      - expr: 'sum by (alertname, pipeline) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="StrandlineSlotGrows", pipeline="shop"}', value: 1 }]
      - expr: 'sum by (alertname, pipeline) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="StrandlinePurgeNear", pipeline="shop"}', value: 1 }
          - { labels: '{alertname="StrandlineSlotGrows", pipeline="shop"}', value: 1 }
          - { labels: '{alertname="StrandlineSourceAway", pipeline="shop"}', value: 1 }

  - name: events settle or wait, but are not delivered
    interval: 30s
    input_series:
      - { series: 'strandline_breaker_state{pipeline="mail",instance="a",state="open"}', values: '0 1x20' }
      - { series: 'strandline_hung_handlers{pipeline="mail",instance="a"}', values: '0 32x20' }
      - { series: 'strandline_groups{pipeline="crm",instance="a",state="failing"}', values: '0 2x20' }
      - {
          series: 'strandline_letters_stored_total{pipeline="shop",instance="a",reason="failed"}',
          values: '0+50x20',
        }
      - { series: 'strandline_events_succeeded_total{pipeline="shop",instance="a"}', values: '700x20' }
      # A single poison event, and no other traffic.
      - {
          series: 'strandline_letters_stored_total{pipeline="quiet",instance="a",reason="failed"}',
          values: '0x8 1x12',
        }
      - { series: 'strandline_events_succeeded_total{pipeline="quiet",instance="a"}', values: '9x20' }
    alert_rule_test:
      - { eval_time: 4m, alertname: StrandlineBreakerOpen, exp_alerts: [] }
      - eval_time: 7m
        alertname: StrandlineBreakerOpen
        exp_alerts:
          - exp_labels: { severity: critical, pipeline: mail }
            exp_annotations:
              summary: The circuit breaker of mail is open
              description: Handler calls keep failing, in an outage or from a bug. Events wait in the log. Run `strandline status` for the cause.
      - eval_time: 7m
        alertname: StrandlineGroupsFailing
        exp_alerts:
          - exp_labels: { severity: warning, pipeline: crm }
            exp_annotations:
              summary: crm has 2 failing groups
              description: Their events wait, and resume when their destination recovers. strandline status names them.
      - eval_time: 7m
        alertname: StrandlineHungHandlers
        exp_alerts:
          - exp_labels: { severity: warning, pipeline: mail }
            exp_annotations:
              summary: mail has 32 hung handlers
              description: Their keys keep the offset from advancing. Set handlerTimeout, and pass ctx.signal to every call that can block.
      - eval_time: 7m
        alertname: StrandlineNothingSucceeds
        exp_alerts:
          - exp_labels: { severity: critical, pipeline: shop }
            exp_annotations:
              summary: Every event of shop is being parked, skipped or rate-limited
              description: No handler has succeeded for five minutes. Run `strandline status` for the error. Once parked keys can succeed, run `strandline retry-all`.

  - name: another environment hides nothing, and a replaced pod is no other environment
    interval: 30s
    input_series:
      - { series: 'strandline_owner{pipeline="shop",namespace="production",pod="a"}', values: '1x10 stale' }
      - {
          series: 'strandline_owner{pipeline="shop",namespace="staging",pod="b",hash="1"}',
          values: '1x10 stale',
        }
      - {
          series: 'strandline_owner{pipeline="shop",namespace="staging",pod="c",hash="2"}',
          values: '_x11 1x50',
        }
      - { series: 'strandline_owner{pipeline="mail",env="production",instance="a"}', values: '1x60' }
      - {
          series: 'strandline_source_connected{pipeline="mail",env="production",instance="a"}',
          values: '1x10 0x50',
        }
      - { series: 'strandline_owner{pipeline="mail",env="staging",instance="b"}', values: '1x60' }
      - { series: 'strandline_source_connected{pipeline="mail",env="staging",instance="b"}', values: '1x60' }
    promql_expr_test:
      - expr: 'group without (alertstate) (last_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 25m
        exp_samples:
          - {
              labels: '{alertname="StrandlineNoOwner", severity="critical", pipeline="shop", namespace="production"}',
              value: 1,
            }
          - {
              labels: '{alertname="StrandlineSourceAway", severity="critical", pipeline="mail", env="production"}',
              value: 1,
            }

  - name: an outage of the database is one alert, although the stores and the handlers fail before the source notices
    interval: 30s
    input_series:
      - { series: 'strandline_owner{pipeline="shop",instance="a"}', values: '1x60' }
      - { series: 'strandline_source_connected{pipeline="shop",instance="a"}', values: '1x11 0x49' }
      - { series: 'strandline_offsets_available{pipeline="shop",instance="a"}', values: '1x10 0x50' }
      - { series: 'strandline_letters_available{pipeline="shop",instance="a"}', values: '1x10 0x50' }
      - { series: 'strandline_breaker_state{pipeline="shop",instance="a",state="open"}', values: '0x10 1x50' }
      - { series: 'strandline_lag_seconds{pipeline="shop",instance="a"}', values: '0x10 0+30x50' }
      - { series: 'strandline_server_look_age_seconds{pipeline="shop",instance="a"}', values: '0x10 0+30x50' }
    promql_expr_test:
      - expr: 'group without (alertstate) (last_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="StrandlineSourceAway", severity="critical", pipeline="shop"}', value: 1 }

  - name: a cause that comes and goes does not hide its symptom
    interval: 30s
    input_series:
      - { series: 'strandline_owner{pipeline="shop",instance="a"}', values: '1x10 0x50' }
      - {
          series: 'strandline_source_connected{pipeline="shop",instance="a"}',
          values: '1x10 0 stale 0 stale 0 stale 0 stale 0 stale 0 stale 0 stale 0 stale 0 stale 0 stale 0 stale 0 stale 0',
        }
    promql_expr_test:
      - expr: 'group without (alertstate) (last_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="StrandlineNoOwner", severity="critical", pipeline="shop"}', value: 1 }

  - name: a failed commit is over when one succeeds
    interval: 30s
    input_series:
      - {
          series: 'strandline_commits_total{pipeline="shop",instance="a",outcome="failed"}',
          values: '0x10 40 80x49',
        }
      - {
          series: 'strandline_commits_total{pipeline="shop",instance="a",outcome="saved"}',
          values: '0+300x10 3000 3100+300x49',
        }
      - { series: 'strandline_unsaved_events{pipeline="shop",instance="a"}', values: '5x60' }
      - { series: 'strandline_offsets_available{pipeline="shop",instance="a"}', values: '1x10 0 1x49' }
    promql_expr_test:
      - expr: 'group without (alertstate) (last_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 30m
        exp_samples: []

  - name: failed processes are one alert, unless another process has taken over
    interval: 30s
    input_series:
      - { series: 'strandline_state{pipeline="shop",instance="a",state="failed"}', values: '0x10 1x50' }
      - { series: 'strandline_owner{pipeline="shop",instance="a"}', values: '1x10 0x50' }
      - { series: 'strandline_owner{pipeline="shop",instance="b"}', values: '0x10 1x50' }
      # Both stay alive.
      - { series: 'strandline_state{pipeline="mail",instance="a",state="failed"}', values: '0x10 1x50' }
      - { series: 'strandline_state{pipeline="mail",instance="b",state="failed"}', values: '0x10 1x50' }
      - { series: 'strandline_owner{pipeline="mail",instance="a"}', values: '1x10 0x50' }
      # Under a supervisor, a scrape sees the failure soon, or late.
      - {
          series: 'strandline_state{pipeline="soon",instance="a",state="failed"}',
          values: '0x10 1 stale _x10 1 stale',
        }
      - { series: 'strandline_owner{pipeline="soon",instance="a"}', values: '1x10 0 stale _x10 0 stale' }
      - {
          series: 'strandline_state{pipeline="late",instance="a",state="failed"}',
          values: '0x10 stale _x10 1x5 stale',
        }
      - { series: 'strandline_owner{pipeline="late",instance="a"}', values: '1x10 stale _x10 0x5 stale' }
    promql_expr_test:
      - expr: 'sum without (alertstate) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="StrandlineFailed", severity="critical", pipeline="mail"}', value: 1 }
          - { labels: '{alertname="StrandlineFailed", severity="critical", pipeline="soon"}', value: 1 }
          - { labels: '{alertname="StrandlineNoOwner", severity="critical", pipeline="late"}', value: 1 }
      - expr: 'group without (alertstate) (last_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="StrandlineFailed", severity="critical", pipeline="mail"}', value: 1 }
          - { labels: '{alertname="StrandlineFailed", severity="critical", pipeline="soon"}', value: 1 }
          - { labels: '{alertname="StrandlineNoOwner", severity="critical", pipeline="late"}', value: 1 }

  - name: a process that is restarted again and again is no owner
    interval: 30s
    input_series:
      - {
          series: 'strandline_owner{pipeline="shop",instance="a"}',
          values: '1x10 0 stale 1 0 stale 1 0 stale 1 0 stale 1 0 stale 1 0 stale 1 0 stale 1 0 stale 1 0',
        }
      - {
          series: 'strandline_epoch{pipeline="shop",instance="a"}',
          values: '1x10 stale stale 20 stale stale 40 stale stale 60 stale stale 80 stale stale 100 stale stale 120 stale stale 140 stale stale 160 stale',
        }
    promql_expr_test:
      - expr: 'sum without (alertstate) (ALERTS{alertstate="firing"})'
        eval_time: 9m30s
        exp_samples:
          - { labels: '{alertname="StrandlineNoOwner", severity="critical", pipeline="shop"}', value: 1 }
      - expr: 'sum without (alertstate) (ALERTS{alertstate="firing"})'
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="StrandlineNoOwner", severity="critical", pipeline="shop"}', value: 1 }

  - name: hung handlers are critical only if nothing succeeds
    interval: 30s
    input_series:
      - { series: 'strandline_hung_handlers{pipeline="shop",instance="a"}', values: '0x10 32x50' }
      - {
          series: 'strandline_events_succeeded_total{pipeline="shop",instance="a"}',
          values: '0+100x10 1000x50',
        }
      - { series: 'strandline_hung_handlers{pipeline="mail",instance="a"}', values: '0x10 2x50' }
      - { series: 'strandline_events_succeeded_total{pipeline="mail",instance="a"}', values: '0+100x60' }
    promql_expr_test:
      - expr: 'sum without (alertstate) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="StrandlineHungHandlers", severity="critical", pipeline="shop"}', value: 1 }
          - { labels: '{alertname="StrandlineHungHandlers", severity="warning", pipeline="mail"}', value: 1 }

  - name: a standby is missed only by a pipeline that had one
    interval: 30s
    input_series:
      - { series: 'strandline_owner{pipeline="dead",instance="a"}', values: '1x90' }
      - { series: 'strandline_state{pipeline="dead",instance="b",state="standby"}', values: '1x20 stale' }
      - { series: 'strandline_owner{pipeline="refused",instance="a"}', values: '1x90' }
      - { series: 'strandline_state{pipeline="refused",instance="b",state="standby"}', values: '1x90' }
      - { series: 'strandline_source_connected{pipeline="refused",instance="a"}', values: '1x90' }
      - { series: 'strandline_source_connected{pipeline="refused",instance="b"}', values: '_x20 0x70' }
      - { series: 'strandline_owner{pipeline="alone",instance="a"}', values: '1x90' }
      # Rolling deploys of one process, and of two.
      - { series: 'strandline_owner{pipeline="one",instance="a"}', values: '1x24 stale' }
      - { series: 'strandline_owner{pipeline="one",instance="b"}', values: '_x20 0x4 1x65' }
      - { series: 'strandline_state{pipeline="one",instance="b",state="standby"}', values: '_x20 1x4 0x65' }
      - { series: 'strandline_owner{pipeline="two",instance="a"}', values: '1x90' }
      - { series: 'strandline_state{pipeline="two",instance="b",state="standby"}', values: '1x20 stale' }
      - { series: 'strandline_state{pipeline="two",instance="c",state="standby"}', values: '_x28 1x62' }
    promql_expr_test:
      - expr: 'group without (alertstate) (last_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="StrandlineStandbyLost", severity="warning", pipeline="dead"}', value: 1 }
          - {
              labels: '{alertname="StrandlineStandbyLost", severity="warning", pipeline="refused"}',
              value: 1,
            }

  - name: the old poll of one process is not compared with the new poll of another
    interval: 30s
    input_series:
      - { series: 'strandline_log_purge_distance_bytes{pipeline="shop",instance="a"}', values: '19000x20' }
      - { series: 'strandline_log_retained_bytes{pipeline="shop",instance="a"}', values: '20000x20' }
      - { series: 'strandline_log_retained_bytes{pipeline="shop",instance="b"}', values: '900000x20' }
    promql_expr_test:
      - { expr: 'ALERTS', eval_time: 5m, exp_samples: [] }
