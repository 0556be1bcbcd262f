import { recordOf, type Offset } from '@strandline/core';
import type * as Outbox from '@strandline/outbox';
import { startMariadb, startMysql, startPostgres } from '@strandline/servers';
import assert from 'node:assert/strict';
import { waitUntil } from '../../kit/src/wait-until.js';
import { DATABASE, GoldenDatabase, type Kind, type Library } from '../database.js';
import { PIPELINE, type DatabaseFixture, type Delivery, type Statement } from '../fixtures.js';
import { deliveryOf, keyTexts, presetPipeline, REPLAY } from '../scenarios.js';
import { dump } from './dump.js';
import { released } from './release.js';

export const SERVERS: Readonly<Record<Kind, typeof startPostgres | typeof startMysql>> = {
  postgres: startPostgres,
  mysql: startMysql,
  mariadb: startMariadb,
};
const PARKED_KEY = 'bad "ключ" 😀';
const KEYS = [
  'order-1',
  ['tenant', 7],
  'order-1',
  9007199254740993n,
  PARKED_KEY,
  PARKED_KEY,
  PARKED_KEY,
] as const;

/** Runs a release on a new server, and records everything that it stores. */
export async function databaseFixture(checkout: string, kind: Kind): Promise<DatabaseFixture> {
  const library = await released<Library>(checkout, 'strandline');
  await using server = await SERVERS[kind]({ exclusive: true });
  await using db = new GoldenDatabase(library, kind, await server.createDatabase(DATABASE), PIPELINE);
  const outbox = await outboxStatements(await released(checkout, 'outbox'), kind);
  for (const statement of outbox.ddl) await db.run(statement);
  return {
    outbox,
    ...(await runPipeline(db, outbox.inserts)),
    keyTexts: await keyTexts(db),
    inboxDump: await dump(db, ['strandline_inbox']),
    lettersDump: await dump(db, [
      'strandline_dead_letters',
      'strandline_parked_keys',
      'strandline_letter_owners',
    ]),
  };
}

async function outboxStatements(outbox: typeof Outbox, dialect: Kind): Promise<DatabaseFixture['outbox']> {
  const inserts: Statement[] = [];
  const executor: Outbox.Executor = {
    dialect,
    run: (sql, values) => Promise.resolve(inserts.push([sql, values])),
  };
  for (const [n, key] of KEYS.entries()) {
    const id = `00000000-0000-7000-8000-00000000000${String(n)}`;
    await outbox.insertEvent(executor, {
      id,
      key,
      type: 'order.paid',
      payload: { n, text: "it's ä" },
      headers: { tenant: 't' },
    });
  }
  return { ddl: outbox.outboxDdl({ dialect }), inserts };
}

/** Its message needs escaping in a text column, and its stack names no file. */
function fail(): never {
  throw Object.assign(new Error('no stock \0 \ud800'), { code: 'E_STOCK', stack: 'Error: no stock' });
}

async function runPipeline(
  db: GoldenDatabase,
  inserts: readonly Statement[],
): Promise<Omit<DatabaseFixture, 'outbox' | 'keyTexts' | 'inboxDump' | 'lettersDump'>> {
  const { library, url } = db;
  const storage = new Map<string, Offset>();
  const deliveries: Delivery[] = [];
  const positions: string[] = [];
  const record = db.inbox(() => undefined);
  const lettersOptions = db.kind === 'postgres' ? { postgres: { url } } : { mysql: { url } };
  await using pipeline = library.definePipeline({
    ...presetPipeline(db, storage),
    deadLetters: library.deadLetters(lettersOptions),
    onFailure: 'park',
    async handle(event, ctx) {
      if (event.key === PARKED_KEY) fail();
      await record(event, ctx);
      deliveries.push(deliveryOf(event, ctx));
      positions.push(event.position);
    },
  });
  const desk = library.deadLetters(lettersOptions).desk();
  await pipeline.start();
  await pipeline.bookmarks.create(REPLAY.from.bookmark);
  for (const [n, statement] of inserts.entries()) {
    await db.run(...statement);
    await waitUntil(
      'the event is settled',
      async () => deliveries.length + (await desk.counts(PIPELINE)).waiting > n,
    );
  }
  await assert.rejects((await pipeline.replay({ ...REPLAY, handler: fail })).finished, {
    code: 'REPLAY_FAILED',
  });
  await pipeline.stop();
  await desk.skipHead(PIPELINE, PARKED_KEY);
  const letters = await desk.list(PIPELINE, {}, { after: null, limit: 100 });
  await desk.close();
  await using stopped = library.definePipeline({ ...presetPipeline(db, storage), handle: fail });
  return {
    deliveries,
    positions,
    offset: storage.get(PIPELINE) ?? assert.fail('no offset'),
    offsetExport: await stopped.offset.export(),
    interruptedReplay: storage.get(REPLAY.as) ?? assert.fail('no replay offset'),
    letters: letters.map((letter) => ({ ...letter, event: recordOf(letter.event) })),
  };
}
