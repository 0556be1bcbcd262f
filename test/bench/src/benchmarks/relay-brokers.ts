import type { Destination, TestBroker } from '@strandline/test-kit/brokers';
import type { Backlog } from '../databases/bench-database.js';
import { ordinalOf } from '../databases/payload.js';
import { startJob } from '../processes/start-job.js';
import { check } from '../readers/check.js';
import { ReadingRecord } from '../readers/reading-record.js';
import type { Reading } from '../readers/reading.js';
import { connectEffects } from '../real-work/effects-database.js';
import type { BrokerLane } from '../real-work/lane.js';
import { EVENTS_PER_KEY } from '../real-work/lane.js';
import type { Figure } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { ratios } from '../report/statistics.js';
import type { Benchmark } from './benchmark.js';
import { readerOf, written, type Stage } from './stage.js';

type Lane = 'relay' | 'bare';

/**
 * A relay with the generated config, beside its broker's client publishing the same messages.
 *
 * @param timed the share of `--rows` that is timed
 */
export function relayPart(
  kind: 'NatsBroker' | 'PubsubBroker' | 'RabbitmqBroker' | 'SqsBroker',
  timed: number,
): Benchmark['run'] {
  return async (stage) => {
    process.env['AWS_EC2_METADATA_DISABLED'] = 'true';
    process.env['METADATA_SERVER_DETECTION'] = 'none';
    await using broker: TestBroker = await (await import('@strandline/test-kit/brokers'))[kind].start();
    return await rates(stage, broker, Math.ceil(stage.rows * timed));
  };
}

async function rates(stage: Stage, broker: TestBroker, rows: number): Promise<Figure[]> {
  await using backlog = await backlogOf(stage, broker, 'rate', rows);
  // An untimed pass lets an emulator compile and load its code.
  if (broker.isEmulator) await publish(stage, backlog, broker, await broker.destination(), 'bare');
  const found: Record<Lane, number[]> = { relay: [], bare: [] };
  for (let round = 0; round < stage.rounds; round += 1)
    for (const lane of round % 2 === 0 ? (['relay', 'bare'] as const) : (['bare', 'relay'] as const)) {
      stage.progress(`${broker.factory}, round ${String(round + 1)}: ${lane}`);
      const destination = await broker.destination();
      const { startedAt, endedAt } = await publish(stage, backlog, broker, destination, lane);
      found[lane].push((rows * 1_000) / (endedAt - startedAt));
      const consumed = new ReadingRecord(readerOf(stage, backlog, lane));
      for (const { headers, body } of await destination.receive())
        consumed.see(Number(headers['key']), ordinalOf(String(body)));
      check(`the consumer of ${broker.factory}`, consumed.reading(), backlog.rowsPerKey);
    }
  return [
    { name: `\`${broker.factory}\`, ${grouped(rows)} events`, unit: 'events/s', rounds: found.relay },
    { name: '  its bare client', unit: 'events/s', rounds: found.bare },
    {
      name: '  of the bare client',
      unit: 'ratio',
      rounds: ratios(found.relay, found.bare),
    },
  ];
}

function backlogOf(stage: Stage, { factory }: TestBroker, name: string, rows: number): Promise<Backlog> {
  const keys = Math.ceil(rows / EVENTS_PER_KEY);
  return written(stage, {
    name: `${factory.toLowerCase()}_${name}`,
    rows,
    keys,
    skew: 'own',
    perTransaction: 10,
    payload: 'json',
  });
}

async function publish(
  stage: Stage,
  backlog: Backlog,
  { factory }: TestBroker,
  destination: Destination,
  kind: Lane,
): Promise<Reading> {
  const lane = {
    kind: 'broker',
    factory: factory as BrokerLane['factory'],
    options: destination.options(),
  } as const;
  const reading = await backlog.withReader(async (reader) => {
    const settings = { ...readerOf(stage, backlog, reader), lane };
    if (kind === 'bare') return startJob('barePublisher', settings).result;
    await using tables = connectEffects(settings.url);
    await tables.reset();
    return await startJob('realWork', { ...settings, offsets: stage.offsets }).result;
  });
  check(`${factory}, ${kind}`, reading, backlog.rowsPerKey);
  return reading;
}
