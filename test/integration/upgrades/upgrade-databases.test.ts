import { WITHOUT_STORE, type Offset } from '@strandline/core';
import { insertEvent, type Executor } from '@strandline/outbox';
import {
  databaseKinds,
  testDatabase,
  TestLog,
  testMysqlDatabase,
  waitUntil,
  type DatabaseKind,
} from '@strandline/test-kit';
import * as strandline from 'strandline';
import { describe, expect, test } from 'vitest';
import { importText } from '../../../packages/pipeline/src/operations/offset-text.js';
import { comparableRequest } from '../../../packages/recovery/src/replay/reading/open-replay.js';
import { savedRange } from '../../../packages/recovery/src/replay/request/range.js';
import { DATABASE, GoldenDatabase } from '../../upgrade/database.js';
import { fixture, PIPELINE, releases, type Delivery } from '../../upgrade/fixtures.js';
import { deliveryOf, keyTexts, presetPipeline, REPLAY } from '../../upgrade/scenarios.js';

async function withDatabase(kind: DatabaseKind, use: (db: GoldenDatabase) => Promise<void>): Promise<void> {
  if (kind === 'postgres') {
    await using own = await testDatabase();
    await using db = new GoldenDatabase(strandline, kind, own.url, own.slot());
    await use(db);
    return;
  }
  await using own = await testMysqlDatabase(kind);
  await own.pool.query(`create database ${DATABASE}`);
  try {
    await using db = new GoldenDatabase(strandline, kind, new URL(DATABASE, own.url).href, '');
    await use(db);
  } finally {
    await own.pool.query(`drop database ${DATABASE}`);
    await own.pool.query(`drop database if exists strandline_${DATABASE}`);
  }
}

/** Fields whose values differ from server to server. */
const LOCAL_FIELDS = new Set([
  'system',
  'database',
  'slot',
  'publication',
  'membership',
  'tableOid',
  'server',
  'serverId',
  'publicationVersion',
  'serverStart',
  'readTo',
  'readAt',
  'lastEvent',
  'ownerAddress',
  'ownerServer',
]);

/** An offset of this server, with exactly the identity fields that the release stored. */
function asStoredBy(golden: Offset, live: Offset | undefined): Offset {
  if (live === undefined) return expect.fail('no offset');
  // The live pipeline has read no event.
  const local: Offset['identity'] = { lastEvent: live.watermark, ...live.identity };
  // It stands for a pipeline without a SQL store. `upgrade-configs` has the offsets that rely on one.
  const own = Object.entries(golden.identity).filter(
    ([field]) => !['checkpoint', 'ahead', 'lettersWait'].includes(field),
  );
  const fields = own.map(([field, value]): [string, string] => [
    field,
    LOCAL_FIELDS.has(field) ? (local[field] ?? expect.fail(`no ${field}`)) : value,
  ]);
  return { ...live, identity: Object.fromEntries(fields) };
}

describe.each(releases())('release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const golden = fixture(release, kind);

    // This environment is new. The next test has the keys of one that the release has begun.
    test('key text is unchanged, and idempotency keys only gain the environment', () =>
      withDatabase(kind, async (db) => {
        const found = await keyTexts(db);
        const part = /\/[\da-f]{12}\//.exec(found[0]?.idempotencyKey ?? '')?.[0] ?? 'none';
        expect(found).toEqual(
          golden.keyTexts.map((one) => ({ ...one, idempotencyKey: one.idempotencyKey.replace('/', part) })),
        );
      }));

    test('its outbox, inbox, source identity, positions and replay range still work', () =>
      withDatabase(kind, async (db) => {
        for (const statement of [...golden.outbox.ddl, ...golden.inboxDump]) await db.run(statement);
        // Otherwise the records would expire as the fixture ages.
        await db.run('update strandline_inbox set recorded_at = now()');
        const storage = new Map<string, Offset>();
        const deliveries: Delivery[] = [];
        const effects: string[] = [];
        const inbox = db.inbox((_, { key }) => effects.push(key));
        const define = (options: Partial<strandline.PipelineOptions> = {}): strandline.Pipeline =>
          strandline.definePipeline({
            ...presetPipeline(db, storage),
            ...options,
            async handle(event, ctx) {
              await inbox(event, ctx);
              deliveries.push(deliveryOf(event, ctx));
            },
          });
        const source = Object.assign(presetPipeline(db, storage).source, { [WITHOUT_STORE]: true });
        await using first = define({ source });
        await first.start();
        await first.bookmarks.create(REPLAY.from.bookmark);
        await first.stop();
        storage.set(PIPELINE, asStoredBy(golden.offset, storage.get(PIPELINE)));

        for (const statement of golden.outbox.inserts.slice(0, golden.deliveries.length))
          await db.run(...statement);
        const executor: Executor = { dialect: kind, run: (sql, values) => db.run(sql, values) };
        await insertEvent(executor, { key: 'new', type: 'order.paid' });
        await using upgraded = define();
        expect(await strandline.setup(upgraded)).toMatchObject({ complete: true });
        await upgraded.start();
        await waitUntil('all are delivered', () => deliveries.length > golden.deliveries.length);
        expect(deliveries).toEqual(expect.arrayContaining([...golden.deliveries]));
        expect(effects).toEqual(['new']);

        // An interrupted replay resumes only if the same request gives the same text. Only a new one is marked as a replay.
        const replay = await upgraded.replay({
          ...REPLAY,
          handler: () => Promise.reject(new Error('interrupted')),
        });
        await expect(replay.finished).rejects.toMatchObject({ code: 'REPLAY_FAILED' });
        const range = savedRange(golden.interruptedReplay, REPLAY.as);
        const { asked, after } = savedRange(storage.get(REPLAY.as) ?? expect.fail('no offset'), REPLAY.as);
        // Older releases saved the key itself, which is now saved as a digest.
        const settings = { name: PIPELINE, logKeys: 'hashed', deadLetters: undefined } as const;
        const hasKey = range.asked.includes(JSON.stringify(REPLAY.key));
        expect(asked.replace(after, range.after).replace(',"replay":true', '')).toBe(
          hasKey ? comparableRequest('', range.asked, settings) : range.asked,
        );

        const request = { pipeline: PIPELINE, signal: new AbortController().signal, log: new TestLog() };
        const log = await db.source({ preset: 'strandline' }, 'now').inspect(request);
        const ordered = [range.after, ...golden.positions, range.until];
        expect(ordered.toReversed().sort((a, b) => log.compare(a, b))).toEqual(ordered);
      }));

    test('its offset export is read whole', () => {
      const { identity, watermark, completed } = golden.offset;
      expect(importText(PIPELINE, golden.offsetExport)).toEqual({ identity, watermark, completed });
    });
  });
});

test('a replay range of a newer version is refused by name', () => {
  const offset = {
    ...fixture('f2f9000', 'postgres').interruptedReplay,
    identity: { replay: '{"version":2}' },
  };
  expect(() => savedRange(offset, REPLAY.as)).toThrow(/newer release.*golden-replay: found version 2/);
});
