import { rm } from 'node:fs/promises';
import type { Tool } from '@strandline/servers';
import {
  createProjectFolder,
  databaseKinds,
  TestLog,
  waitUntil,
  type DatabaseKind,
} from '@strandline/test-kit';
import { definePipeline, memoryOffsets, type OutboxEvent } from 'strandline';
import { describe, expect, onTestFinished, test } from 'vitest';
import { FourWriters } from './producers/four-writers.js';
import { orderDatabase } from './producers/order-database.js';
import { paste, PROGRAMS } from './producers/programs.js';
import { readSnippets } from './producers/snippets.js';
import type { Content } from './producers/writer.js';

/** A first run downloads the language and its libraries. */
const WITH_DOWNLOADS = { timeout: 900_000 };

const snippets = readSnippets();

/** An event of the test's own, with a UUIDv7 of this moment. */
function insertMarker(kind: DatabaseKind, type: string): string {
  const time = Date.now().toString(16).padStart(12, '0');
  const id = `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000`;
  const key = kind === 'postgres' ? 'key' : '`key`';
  return `insert into strandline_outbox (id, ${key}, type) values ('${id}', '42', '${type}')`;
}

/** Only the milliseconds count: within one, the ids of different processes have no order. */
function expectAscendingUuidv7(ids: readonly string[]): void {
  expect(ids.filter((id) => !/^[\da-f]{8}-[\da-f]{4}-7/.test(id))).toEqual([]);
  const times = ids.map((id) => id.slice(0, 13));
  expect(times).toEqual(times.toSorted());
}

function expectIntact(events: readonly OutboxEvent[], sent: readonly Content[]): void {
  const numberOf = ({ payload }: Content): number => (payload as { n: number }).n;
  const received = events
    .filter(({ type }) => type === 'order.paid')
    .map(({ key, payload, headers }) => ({ key, payload, headers }));
  expect(received.toSorted((a, b) => numberOf(a) - numberOf(b))).toEqual(
    sent.map(({ payload, headers }) => ({ key: '42', payload, headers })),
  );
}

async function expectOrderedEvents(tool: Tool, kind: DatabaseKind, hasOwnIds: boolean): Promise<void> {
  await using db = await orderDatabase(kind);
  const events: OutboxEvent[] = [];
  await using pipeline = definePipeline({
    name: 'orders',
    source: db.source(),
    offsets: memoryOffsets(),
    log: new TestLog(),
    handle: (event) => void events.push(event),
  });
  await pipeline.start();
  await using writers = new FourWriters(tool, kind, db);

  await writers.race(25);
  const changes = await db.query('select event_id, version from versions order by version');
  expect(changes.map(({ version }) => version)).toEqual(writers.sent.map((_, n) => n + 1));

  // An ORM sends no UPDATE for an order that is paid already, so a flush alone would not lock it.
  await db.payForGood();
  await writers.race(1, () => insertMarker(kind, 'unlocked'));

  await db.query(insertMarker(kind, 'end'));
  await Promise.race([
    waitUntil('the last event is handled', () => events.at(-1)?.type === 'end'),
    pipeline.finished,
  ]);
  const ids = events.map(({ id }) => id);
  expect(ids.slice(0, changes.length)).toEqual(changes.map((row) => row['event_id']));
  expect(events[changes.length]?.type).toBe('unlocked');
  expectIntact(events, writers.sent);
  const rows = await db.query('select id from strandline_outbox order by seq');
  expect(rows.map(({ id }) => id)).toEqual(ids);
  if (hasOwnIds) expectAscendingUuidv7(ids);

  await db.refuseEvents();
  await expect(writers.writeOne()).rejects.toThrow(/versions\W+ (?:does not|doesn.+t) exist/);
  expect(await db.query('select id from orders where paid'), 'changes without an event').toEqual([]);
}

test('every snippet has a program, except those of .NET, and every program a snippet', () => {
  const libraries = snippets.filter(({ language }) => language !== 'csharp').map(({ library }) => library);
  expect(new Set(libraries)).toEqual(new Set(PROGRAMS.map(({ library }) => library)));
});

test('every snippet names its databases, and every language has a snippet for each database', () => {
  expect(snippets.filter(({ databases }) => databases.length === 0)).toEqual([]);
  const offered = snippets.flatMap(({ language, databases }) =>
    databases.map((kind) => `${language} ${kind}`),
  );
  const languages = ['python', 'go', 'java', 'php', 'ruby', 'csharp'];
  expect(new Set(offered)).toEqual(
    new Set(languages.flatMap((language) => databaseKinds.map((kind) => `${language} ${kind}`))),
  );
});

for (const program of PROGRAMS) {
  describe(`${program.library} with ${program.runtime}`, () => {
    const cases = snippets
      .filter(({ library }) => library === program.library)
      .flatMap(({ code, databases }) => databases.map((kind) => [kind, code] as const));

    test.each(cases)(
      'on %s, the events of four writers arrive once, intact and in the order of their changes',
      WITH_DOWNLOADS,
      async (kind, code) => {
        const folder = createProjectFolder('producer-');
        onTestFinished(() => rm(folder, { recursive: true, force: true }));
        await expectOrderedEvents(
          await paste(code, program, folder),
          kind,
          /(?:newId|uuid7|NewV7)\(/.test(code),
        );
      },
    );
  });
}
