import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { startPostgres } from '@strandline/servers';
import pg from 'pg';
import type { DeadLetterStore } from 'strandline';
import { createOutbox } from '../databases/postgres/outbox.js';
import { goalOf } from '../goals.js';
import { startJob } from '../processes/start-job.js';
import { FaultError } from '../readers/check.js';
import { lettersAt } from '../readers/pipeline-parts.js';
import { verifiedPipeline, type Verification, type VerifyingSettings } from '../readers/verifying.js';
import type { Findings } from '../report/figure.js';
import { grouped } from '../report/format.js';
import type { Stage } from './stage.js';

/** Rows of the smaller outbox, of those of a backlog: 1,000,000. The larger one has ten times as many. */
const SHARE = 5;
const STEP = 10;
/** Rows of each outbox that the history lacks, evenly spread. */
const MISSING = 100;
const KEYS = 5_000;
const WRITE_SIZE = 16_384;

/** The time and memory of `verify` on two outboxes, on a Postgres of its own with fsync on. */
export async function verify(stage: Stage): Promise<Findings> {
  await using server = await startPostgres({
    settings: { fsync: 'on', autovacuum: 'off', max_wal_size: '4GB' },
  });
  const directory = await mkdtemp(path.join(tmpdir(), 'strandline-bench-'));
  const [few, many] = [SHARE * stage.rows, STEP * SHARE * stage.rows];
  const small: Verification[] = [];
  const large: Verification[] = [];
  try {
    const fewRows = await fill(stage, server.url, directory, few);
    const manyRows = await fill(stage, server.url, directory, many);
    for (const outbox of [fewRows, manyRows]) await startAtEnd(outbox);
    for (let round = 1; round <= stage.rounds; round += 1) {
      stage.progress(`verify: round ${String(round)}`);
      small.push(await measure(fewRows, few));
      large.push(await measure(manyRows, many));
    }
  } finally {
    await rm(directory, { recursive: true });
  }
  const perRound = (of: (larger: Verification, smaller: Verification) => number): number[] =>
    large.map((larger, round) => of(larger, small[round] ?? larger));
  return {
    benchmark: 'verify',
    about: `Postgres with fsync on, bigint ids, ${String(MISSING)} rows missing`,
    figures: [
      { name: `${grouped(few)} rows`, unit: 'ms', rounds: small.map(({ milliseconds }) => milliseconds) },
      { name: '  resident set, peak', unit: 'MiB', rounds: small.map(({ peakMib }) => peakMib) },
      { name: `${grouped(many)} rows`, unit: 'ms', rounds: large.map(({ milliseconds }) => milliseconds) },
      { name: '  resident set, peak', unit: 'MiB', rounds: large.map(({ peakMib }) => peakMib) },
      {
        name: 'time for each row, of that in the smaller outbox',
        unit: 'ratio',
        rounds: perRound((larger, smaller) => larger.milliseconds / smaller.milliseconds / STEP),
        goal: goalOf('verifyTime', 'postgres'),
      },
      {
        name: 'peak, above that of the smaller outbox',
        unit: 'MiB',
        rounds: perRound((larger, smaller) => larger.peakMib - smaller.peakMib),
        goal: goalOf('verifyMemory', 'postgres'),
      },
    ],
  };
}

async function measure(settings: VerifyingSettings, rows: number): Promise<Verification> {
  const found = await startJob('verifying', settings).result;
  const expected = Array.from({ length: MISSING }, (_, index) => (index + 1) * Math.floor(rows / MISSING));
  if (found.rows === rows && found.missing.join() === expected.join()) return found;
  throw new FaultError(
    `verify saw ${String(found.rows)} rows, and ${String(found.missing.length)} missing ones.`,
  );
}

/** Writes the rows and their history directly, which is much cheaper than to stream them. */
async function fill(
  stage: Stage,
  server: string,
  directory: string,
  rows: number,
): Promise<VerifyingSettings> {
  const name = `verify_${String(rows)}`;
  const settings = { name, url: Object.assign(new URL(server), { pathname: name }).href, directory };
  stage.progress(`${name}: writing the outbox and its history`);
  await run(server, `create database ${name}`);
  await run(settings.url, createOutbox('text'));
  await using pipeline = verifiedPipeline(settings);
  await pipeline.start();
  await pipeline.stop();
  await run(settings.url, `select pg_drop_replication_slot('${name}')`);
  await run(
    settings.url,
    `insert into outbox (key, type, payload) select n % ${String(KEYS)}, 't', '{}' from generate_series(1, ${String(rows)}) n`,
  );
  const store = lettersAt(settings.url);
  try {
    await record(store, name, rows);
  } finally {
    await store.close();
  }
  await run(settings.url, 'vacuum analyze');
  return settings;
}

async function record(store: DeadLetterStore, pipeline: string, rows: number): Promise<void> {
  const history = store.history?.('required');
  const state = await history?.state(pipeline);
  const span = state?.spans[0];
  if (history === undefined || !state || span === undefined) throw new Error('The pipeline has no history.');
  const commitTime = new Date().toISOString().replace('Z', '000Z');
  const every = Math.floor(rows / MISSING);
  for (let first = 1, { revision } = state; first <= rows; first += WRITE_SIZE, revision += 1) {
    const entries = Array.from(
      { length: Math.min(WRITE_SIZE, rows - first + 1) },
      (_, index) => first + index,
    )
      .filter((id) => id % every !== 0 || id > every * MISSING)
      .map((id) => ({
        id: String(id),
        key: String(id % KEYS),
        position: `0/1:${String(id)}`,
        table: 'public.outbox',
        transaction: { id: '1', ordinal: id, commitTime },
        checksum: 0,
        content: null,
      }));
    const append = { span: span.id, after: span.after, entries };
    await history.write(
      { pipeline, epoch: state.epoch },
      { revision, spans: [], append, pending: [], settled: [] },
    );
  }
}

/** As if the pipeline had caught up: its slot and offset stand behind all that was written. */
async function startAtEnd(settings: VerifyingSettings): Promise<void> {
  await run(settings.url, `select pg_create_logical_replication_slot('${settings.name}', 'pgoutput')`);
  await using pipeline = verifiedPipeline(settings);
  await pipeline.offset.set('earliest');
}

async function run(url: string, statement: string): Promise<void> {
  const sql = new pg.Client({ connectionString: url });
  await sql.connect();
  try {
    await sql.query(statement);
  } finally {
    await sql.end();
  }
}
