import type { JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { Sample } from '@strandline/admin';
import { Chart } from '../components/chart.tsx';
import { histories, loadHistory } from '../state/history.ts';
import { usePolled } from '../state/polled.ts';
import { bytes, count, lagEvents, percent, rate } from '../text/numbers.ts';
import { seconds } from '../text/times.ts';

/** Milliseconds between requests for the samples. The owner's live stream has each new one, and a standby's has none. */
const POLL_INTERVAL = { owner: 600_000, standby: 5_000 };

export function OverviewCharts({
  pipeline,
  isOwner,
}: {
  readonly pipeline: string;
  readonly isOwner: boolean;
}): JSX.Element {
  const { data: hasReachedOwner } = usePolled(
    `samples ${pipeline}`,
    () => loadHistory(pipeline),
    POLL_INTERVAL[isOwner ? 'owner' : 'standby'],
  );
  const samples = histories.value.get(pipeline);
  const times = useMemo(() => (samples ?? []).map(({ at }) => at / 1_000), [samples]);
  if (!isOwner && hasReachedOwner !== true)
    return <p class="dim">Only the owner has the charts, and it has not answered at this address.</p>;
  const all = samples ?? [];
  const newest = all.at(-1);
  const values = (of: (sample: Sample) => number | null | undefined): (number | null)[] =>
    all.map((sample) => of(sample) ?? null);
  return (
    <section class="charts" aria-label="Last 15 minutes">
      <Chart
        title="Events per second"
        times={times}
        format={rate}
        series={[
          {
            name: 'read',
            colour: 'series-1',
            values: values(({ admitted }) => admitted),
            now: rate(newest?.admitted),
          },
          {
            name: 'succeeded',
            colour: 'series-2',
            values: values(({ succeeded }) => succeeded),
            now: rate(newest?.succeeded),
          },
          {
            name: 'parked',
            colour: 'series-4',
            values: values(({ parked }) => parked),
            now: rate(newest?.parked),
          },
          {
            name: 'retried',
            colour: 'series-3',
            values: values(({ retries }) => retries),
            now: rate(newest?.retries),
          },
        ]}
      />
      <Chart
        title="Commit to handler"
        times={times}
        format={seconds}
        series={[
          {
            name: 'p50',
            colour: 'series-1',
            values: values(({ sinceCommit }) => sinceCommit?.p50),
            now: seconds(newest?.sinceCommit?.p50),
          },
          {
            name: 'p99',
            colour: 'series-3',
            values: values(({ sinceCommit }) => sinceCommit?.p99),
            now: seconds(newest?.sinceCommit?.p99),
          },
        ]}
      />
      <Chart
        title="Handler duration"
        times={times}
        format={seconds}
        series={[
          {
            name: 'p50',
            colour: 'series-1',
            values: values(({ handler }) => handler?.p50),
            now: seconds(newest?.handler?.p50),
          },
          {
            name: 'p99',
            colour: 'series-3',
            values: values(({ handler }) => handler?.p99),
            now: seconds(newest?.handler?.p99),
          },
        ]}
      />
      <Chart
        title="Lag: events"
        times={times}
        format={count}
        series={[
          {
            name: 'events',
            colour: 'series-1',
            values: values(lagEvents),
            now: count(newest && lagEvents(newest)),
          },
        ]}
      />
      <Chart
        title="Lag: oldest event"
        times={times}
        format={seconds}
        series={[
          {
            name: 'age',
            colour: 'series-3',
            values: values(({ oldestAge }) => oldestAge),
            now: `${seconds(newest?.oldestAge)}, ${bytes(newest?.lagBytes)} of log unread`,
          },
        ]}
      />
      <Chart
        title="Window used"
        times={times}
        format={percent}
        max={1}
        series={[
          {
            name: 'of the limit',
            colour: 'series-2',
            values: values(({ window }) => window),
            now: percent(newest?.window),
          },
        ]}
      />
    </section>
  );
}
