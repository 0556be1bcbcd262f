import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type mysql from 'mysql2/promise';
import type pg from 'pg';
import { sequencesOf } from '../../../../packages/kafka/test/relay/partition-log.js';
import { ScriptedBroker } from '../../../../packages/kafka/test/relay/scripted-broker.js';
import { InboxDatabase } from '../../shared/inbox-database.js';
import { Journal, type Step } from './journal.js';
import type { Database } from './kinds.js';

/** The destinations that all runs share. */
export interface Servers {
  readonly databases: Readonly<Record<Database, InboxDatabase>>;
  readonly pools: Readonly<Record<Database, pg.Pool | mysql.Pool>>;
  /** The path of a request names its way of failing. */
  readonly receiver: string;
  readonly stop: () => Promise<void>;
}

interface Envelope {
  readonly idempotencyKey: string;
  readonly data: Step;
}

export async function startServers(): Promise<Servers> {
  const databases = {
    postgres: await InboxDatabase.create('postgres'),
    mysql: await InboxDatabase.create('mysql'),
  };
  for (const database of Object.values(databases)) {
    await database.run('CREATE TABLE effects (seq SERIAL, run INT, k VARCHAR(16), n INT)');
    await database.run('CREATE INDEX effects_run ON effects (run)');
  }
  const seen = new Set<string>();
  const receiver = createServer((request, response) => {
    json(request).then(
      (body) => {
        const way = decodeURIComponent(/^\/([^?]*)/.exec(request.url ?? '')?.[1] ?? '');
        receive(way, [body].flat() as Envelope[], seen, response);
      },
      () => response.destroy(),
    );
  }).listen(0, '127.0.0.1');
  await once(receiver, 'listening');
  return {
    databases,
    pools: { postgres: databases.postgres.open(8).pool, mysql: databases.mysql.open(8).pool },
    receiver: `http://127.0.0.1:${String((receiver.address() as AddressInfo).port)}`,
    async stop(): Promise<void> {
      receiver.closeAllConnections();
      receiver.close();
      for (const database of Object.values(databases)) await database[Symbol.asyncDispose]();
    },
  };
}

/** The receiver of the guide: it applies envelopes in order and once, and none behind a failed one of its key. */
function receive(way: string, envelopes: Envelope[], seen: Set<string>, response: ServerResponse): void {
  const reports = way.endsWith('report');
  const failed = new Map<string, object>();
  for (const { idempotencyKey, data: step } of envelopes) {
    if (seen.has(idempotencyKey) || failed.has(step.key)) continue;
    const journal = new Journal(step.run);
    if (!journal.fails(step)) {
      seen.add(idempotencyKey);
      journal.apply(step);
      continue;
    }
    if (way === 'timeout') {
      journal.hang();
      return;
    }
    failed.set(step.key, { idempotencyKey, permanent: way === 'permanent report' });
    if (!reports) break;
  }
  const status = failed.size === 0 ? 200 : way === 'permanent report' ? 409 : Number.parseInt(way, 10);
  if (status === 429) response.setHeader('retry-after', '1');
  if (status !== 200 && reports)
    response.setHeader('content-type', 'application/vnd.strandline.failures+json');
  response.writeHead(status).end(JSON.stringify({ failed: [...failed.values()] }));
}

/** A broker that rejects every record batch with a failing event in it. */
export async function startKafka(way: string, journal: Journal): Promise<ScriptedBroker> {
  const broker = await ScriptedBroker.start();
  const stepsIn = (values: readonly string[]): Step[] => values.map((value) => JSON.parse(value) as Step);
  broker.produce = (batch) => {
    if (stepsIn(sequencesOf(batch).names).some((step) => journal.fails(step)))
      return way === 'too large' ? 'MESSAGE_TOO_LARGE' : 'NOT_ENOUGH_REPLICAS';
    const stored = broker.log.names.length;
    const { code } = broker.log.append(batch);
    for (const step of stepsIn(broker.log.names.slice(stored))) journal.apply(step);
    return code;
  };
  return broker;
}
