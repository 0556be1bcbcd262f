import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Backlog } from '../databases/bench-database.js';
import { HistoryTables } from '../databases/history-tables.js';
import { startDatabase } from '../databases/start.js';
import { goalOf } from '../goals.js';
import { startJob } from '../processes/start-job.js';
import { check, FaultError } from '../readers/check.js';
import { lettersAt } from '../readers/pipeline-parts.js';
import type { RecordingSettings } from '../readers/recording.js';
import type { Figure, Findings } from '../report/figure.js';
import { grouped } from '../report/format.js';
import { ratios } from '../report/statistics.js';
import { readerOf, written, type Stage } from './stage.js';

const BACKLOG = { perTransaction: 10, keys: 5_000, payload: 'text' } as const;
/** A webhook is much slower than a handler that does nothing, so its backlog is this share of the rows. */
const WEBHOOK_SHARE = 0.2;

/** What a history costs in speed and in space, on a server of its own whose commits are durable. */
export async function history(shared: Stage): Promise<Findings> {
  await using database = await startDatabase(shared.database.name, 'durable');
  const stage = { ...shared, database };
  return {
    benchmark: 'history',
    about: `${database.label} with fsync on, the history beside the outbox, ${grouped(stage.rows)} rows (webhook: ${grouped(stage.rows * WEBHOOK_SHARE)}); offsets: ${stage.offsets.kind}`,
    figures: [...(await drainFigures(stage)), ...(await webhookFigures(stage))],
  };
}

async function drainFigures(stage: Stage): Promise<Figure[]> {
  await using backlog = await written(stage, { ...BACKLOG, name: 'history', rows: stage.rows });
  await using tables = await HistoryTables.connect(backlog.url);
  const [drains, inserts, sizes]: [number[], number[], number[]] = [[], [], []];
  let pipeline = '';
  for (let round = 1; round <= stage.rounds; round += 1) {
    stage.progress(`history, round ${String(round)}: a drain and a bare insert`);
    await tables.drop();
    const { rate, reader } = await drain(stage, backlog, { history: true });
    sizes.push((await tables.bytes()) / stage.rows);
    const { rows, milliseconds } = await tables.reinsert();
    if (rows !== stage.rows)
      throw new FaultError(`The history has ${String(rows)} of ${String(stage.rows)} rows.`);
    drains.push(rate);
    inserts.push((rows * 1_000) / milliseconds);
    pipeline = reader;
  }
  await rewriteWithUuids(backlog.url, pipeline, tables);
  const { name } = stage.database;
  return [
    { name: 'a handler that does nothing, with history', unit: 'rows/s', rounds: drains },
    { name: 'bare bulk insert of the same rows', unit: 'rows/s', rounds: inserts },
    {
      name: '  drain, of the bare insert',
      unit: 'ratio',
      rounds: ratios(drains, inserts),
      goal: goalOf('historyDrain', name),
    },
    { name: 'size of an event, integer id and key', unit: 'bytes', rounds: sizes },
    {
      name: 'size of an event, UUID id and key',
      unit: 'bytes',
      rounds: [(await tables.bytes()) / stage.rows],
      goal: goalOf('historySize', name),
    },
  ];
}

async function webhookFigures(stage: Stage): Promise<Figure[]> {
  const rows = Math.round(stage.rows * WEBHOOK_SHARE);
  await using backlog = await written(stage, { ...BACKLOG, name: 'history_webhook', rows });
  const server = createServer((request, response) =>
    request.resume().on('end', () => response.writeHead(204).end()),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const receiver = `http://127.0.0.1:${String((server.address() as AddressInfo).port)}/`;
  const [without, including]: [number[], number[]] = [[], []];
  try {
    for (let round = 1; round <= stage.rounds; round += 1) {
      stage.progress(`history, round ${String(round)}: a webhook`);
      for (const isOn of round % 2 === 0 ? [true, false] : [false, true])
        (isOn ? including : without).push((await drain(stage, backlog, { history: isOn, receiver })).rate);
    }
  } finally {
    server.close().closeAllConnections();
  }
  const goal = goalOf('historyWebhook', stage.database.name);
  return [
    { name: 'webhook, without history', unit: 'rows/s', rounds: without },
    { name: 'webhook, with history', unit: 'rows/s', rounds: including },
    { name: '  with history, of without', unit: 'ratio', rounds: ratios(including, without), goal },
  ];
}

export function drain(
  stage: Stage,
  backlog: Backlog,
  settings: Pick<RecordingSettings, 'history' | 'receiver'>,
): Promise<{ readonly rate: number; readonly reader: string }> {
  return backlog.withReader(async (reader) => {
    const all = { ...readerOf(stage, backlog, reader), ...settings, offsets: stage.offsets };
    const reading = await startJob('recording', all).result;
    check('history', reading, backlog.rowsPerKey);
    return { rate: (reading.seen * 1_000) / (reading.endedAt - reading.startedAt), reader };
  });
}

/** Replaces the history by one with the same positions and times, and a random UUID for each id and key. */
async function rewriteWithUuids(url: string, pipeline: string, tables: HistoryTables): Promise<void> {
  const [reading, writing] = [lettersAt(url), lettersAt(url)];
  const [from, to] = [reading.history?.('if-present'), writing.history?.('required')];
  const [span] = (await from?.state(pipeline))?.spans ?? [];
  if (from === undefined || to === undefined || span === undefined)
    throw new FaultError('There is no history.');
  const pages = [];
  for await (const page of from.read(pipeline, { span: span.id, content: false })) pages.push(page);
  await tables.drop();
  const fence = { pipeline, epoch: 1 };
  await to.claim(fence, { retention: 86_400_000, payloads: false });
  for (const [revision, page] of pages.entries()) {
    const entries = page.map((entry) => ({ ...entry, id: randomUUID(), key: randomUUID() }));
    const append = { span: span.id, after: span.after, entries };
    await to.write(fence, { revision, spans: [span], append, pending: [], settled: [] });
  }
  await Promise.all([reading.close(), writing.close()]);
}
