import { rowsInTurn, testOutbox, waitUntil } from '@strandline/test-kit';
import { startMysqlServer, startPostgres } from '@strandline/servers';
import assert from 'node:assert/strict';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { definePipeline, memoryOffsets } from 'strandline';
import { startAdmin } from 'strandline/admin';
import { goalOf } from '../goals.js';
import { SILENT } from '../readers/pipeline-parts.js';
import type { Findings } from '../report/figure.js';
import type { Stage } from './stage.js';

const KEYS = 100_000;
const PAGE = 1_000;

/** How long the console's key lists take, and how long they block the process, while many handlers are running. */
export async function keyLists(stage: Stage): Promise<Findings> {
  const { name: kind, label } = stage.database;
  const options = { exclusive: true };
  await using server = await (kind === 'postgres' ? startPostgres(options) : startMysqlServer(kind, options));
  await using outbox = await testOutbox(kind, server.url);
  let finish = (): void => undefined;
  const finished = new Promise<void>((resolve) => (finish = resolve));
  await using pipeline = definePipeline({
    name: 'lists',
    source: outbox.source(),
    offsets: memoryOffsets(),
    concurrency: KEYS,
    window: { events: 2 * KEYS, bytes: 2 ** 30 },
    log: SILENT,
    handle: () => finished,
  });
  await using admin = await startAdmin({ pipelines: [pipeline], address: '0', token: '', log: SILENT });
  const answers: number[] = [];
  const delays: number[] = [];
  try {
    await pipeline.start();
    await outbox.insertInOneTransaction(rowsInTurn(KEYS, KEYS));
    await waitUntil('all keys are live', () => pipeline.status().running === KEYS, { deadlineMs: 120_000 });
    for (let round = 1; round <= stage.rounds; round += 1) {
      stage.progress(`key-lists, round ${String(round)}`);
      const delay = monitorEventLoopDelay({ resolution: 1 });
      delay.enable();
      const start = performance.now();
      const response = await fetch(
        new URL(`api/v1/pipelines/lists/strands?limit=${String(PAGE)}`, admin.url),
      );
      const { strands } = (await response.json()) as { strands: unknown[] };
      answers.push(performance.now() - start);
      delay.disable();
      delays.push(delay.max / 1e6);
      assert.equal(strands.length, PAGE);
    }
  } finally {
    finish();
  }
  return {
    benchmark: 'key-lists',
    about: `${label}; the first 1,000 of 100,000 live keys, through the admin API`,
    figures: [
      { name: 'response time', unit: 'ms', rounds: answers, goal: goalOf('keyList', kind) },
      { name: 'longest event loop delay', unit: 'ms', rounds: delays, goal: goalOf('keyListDelay', kind) },
    ],
  };
}
