import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { pythonTool, startTool, type RunningTool } from '@strandline/servers';
import { TestLog, waitUntil } from '@strandline/test-kit';
import { definePipeline, memoryOffsets, webhook } from 'strandline';
import { memorySource } from 'strandline/testing';
import { expect, onTestFinished, test } from 'vitest';
import { expectWebhookRebuilds } from '../shared/remote-rebuilds.js';
import { CommandFolder } from '../shared/strandline-command.js';

const SECRET = `whsec_${Buffer.alloc(32, 1).toString('base64')}`;
const KEYS = ['a', 'b', 'c', 'd'];
const VERSIONS = [1, 2, 3, 4, 5];

async function effectsAt({
  port,
}: RunningTool): Promise<[key: string, data: string, worker: number, row: number][]> {
  return (await (await fetch(`http://127.0.0.1:${String(port)}/`)).json()) as never;
}

async function startWorker(database: string): Promise<RunningTool> {
  const python = await pythonTool();
  const script = path.join(import.meta.dirname, 'stalling-worker.py');
  const worker = await startTool(
    'worker',
    (port) => python.program([script, '--port', String(port), '--database', database]),
    {
      ...python.env,
      WEBHOOK_SECRET: SECRET,
    },
  );
  onTestFinished(async () => worker[Symbol.asyncDispose]());
  await waitUntil('the worker serves', () => effectsAt(worker).catch(() => null));
  return worker;
}

/** A load balancer without affinity. It sends a retry to another worker than the attempt before. */
async function startBalancer(workers: readonly RunningTool[]): Promise<string> {
  const last = new Map<unknown, number>();
  const server = createServer((incoming, outgoing) => {
    const id = incoming.headers['webhook-id'];
    const index = (last.get(id) ?? last.size) + 1;
    last.set(id, index);
    const target = {
      host: '127.0.0.1',
      port: workers[index % workers.length]?.port,
      method: 'POST',
      headers: incoming.headers,
    };
    const forwarded = request(target, (response) =>
      outgoing.writeHead(response.resume().statusCode ?? 502).end(),
    );
    incoming.pipe(forwarded.on('error', () => outgoing.destroy()));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => {
    server.close().closeAllConnections();
  });
  await once(server, 'listening');
  return `http://127.0.0.1:${String((server.address() as AddressInfo).port)}/`;
}

test.each(['before the transaction', 'in the transaction'])(
  'a pool of Python workers applies each event once and in order, although a timed-out request continues %s',
  async (stall) => {
    await using folder = new CommandFolder();
    const database = folder.file('orders.db');
    const workers = await Promise.all([startWorker(database), startWorker(database), startWorker(database)]);
    const events = VERSIONS.flatMap((version) =>
      KEYS.map((key) => ({ key, payload: { version, ...(key === 'a' && version === 2 && { stall }) } })),
    );
    await using pipeline = definePipeline({
      name: 'pool',
      source: memorySource(events),
      offsets: memoryOffsets(),
      log: new TestLog(),
      retry: { attempts: Infinity, initialDelay: 5, maxDelay: 50 },
      handle: webhook({ url: await startBalancer(workers), secret: SECRET, timeout: 500 }),
    });
    await pipeline.start();
    const allSettled = (): boolean => pipeline.totals().succeeded === events.length;
    await waitUntil('a worker stalls', () => existsSync(folder.file('stalled')));
    // Before its transaction, the stalled worker is overtaken. Within it, the retries wait for it and time out too.
    if (stall === 'before the transaction') await waitUntil('later events are applied', allSettled);
    else await waitUntil('requests time out', () => pipeline.totals().retries > KEYS.length);
    writeFileSync(folder.file('continue'), '');
    await waitUntil('the stalled request continues', () => existsSync(folder.file('ended')) && allSettled());

    const effects = await effectsAt(workers[0]);
    const versionsOf = (key: string): number[] =>
      effects.flatMap(([own, data]) =>
        own === key ? (JSON.parse(data) as { version: number }).version : [],
      );
    expect(KEYS.map(versionsOf)).toEqual(KEYS.map(() => VERSIONS));
    expect(new Set(effects.map(([, , worker]) => worker)).size).toBeGreaterThan(1);
  },
);

test(
  'a pool of Python workers applies each rebuild once, and drops a plain replay',
  { timeout: 480_000 },
  async () => {
    await using folder = new CommandFolder();
    const database = folder.file('orders.db');
    const workers = await Promise.all([startWorker(database), startWorker(database)]);
    await expectWebhookRebuilds(await startBalancer(workers), SECRET, async (key) =>
      (await effectsAt(workers[0])).flatMap(([own, data, , mark]) =>
        own === key ? { ...(JSON.parse(data) as { version: number }), mark } : [],
      ),
    );
  },
);
