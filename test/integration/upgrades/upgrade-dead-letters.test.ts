import { recordOf, restoreEvent } from '@strandline/core';
import { deadLetters } from '@strandline/stores/sql';
import { databaseKinds, statementsOf } from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { closing } from '../../../packages/conformance/src/case.js';
import { NO_LIMITS } from '../../../packages/conformance/src/dead-letter-store/fixtures.js';
import { fixture, PIPELINE, releases, type StoredLetter } from '../../upgrade/fixtures.js';
import { letterDatabase, type LetterDatabase } from '../shared/dead-letter-database.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

const fence = { pipeline: PIPELINE, epoch: 9 };

/** Turns version 2 tables into the earliest form of version 1. */
const TO_VERSION_1 = [
  'alter table strandline_dead_letters drop column handled_in, drop column failure_history',
  'alter table strandline_letter_owners alter column version set default 1',
  'update strandline_letter_owners set version = 1',
];

async function runAll(db: LetterDatabase, statements: readonly string[]): Promise<void> {
  for (const statement of statements) await db.run(statement);
}

/** Claims the tables, and checks that the letters are whole, recognised when delivered again, and can be released. */
async function expectUsable(
  db: LetterDatabase,
  letters: readonly StoredLetter[],
  url?: string,
): Promise<void> {
  await using store = closing(deadLetters(db.options(url)));
  await using desk = closing(deadLetters(db.options(url)).desk());
  const key = letters[0]?.event.key ?? '';
  expect(await store.claim(fence, 'w')).toMatchObject({ keys: [{ key, letters: 2 }] });
  const again = letters.map((letter) => ({ ...letter, event: restoreEvent(letter.event) }));
  expect(await store.park(fence, key, again, 'behind', NO_LIMITS)).toBe('stored');
  const listed = await desk.list(PIPELINE, {}, { after: null, limit: 100 });
  expect(listed.map((letter) => ({ ...letter, event: recordOf(letter.event) }))).toMatchObject(letters);
  expect(await store.handled(fence, await store.read(fence, key, 9))).toBe('stored');
  expect(await desk.counts(PIPELINE)).toMatchObject({ waiting: 0, skipped: 1 });
}

describe.each(databaseKinds)('dead-letter tables in %s', (kind) => {
  test.each(releases())('of release %s open whole without DDL rights', async (release) => {
    await using db = await letterDatabase(kind);
    const { lettersDump, letters } = fixture(release, kind);
    await runAll(db, lettersDump);
    const user = await db.poorUser();
    await user.grant();
    await expectUsable(db, letters, user.url);
  });

  const golden = fixture('f2f9000', kind);
  const version1 = [...golden.lettersDump, ...TO_VERSION_1];
  const withoutHistory = golden.letters.map((letter) => ({
    ...letter,
    failure: letter.failure && { ...letter.failure, history: [] },
  }));

  test('of version 1 are migrated by processes that start together', async () => {
    await using db = await letterDatabase(kind);
    await runAll(db, version1);
    await Promise.all(
      ['a', 'b', 'c', 'd'].map(async (pipeline) => {
        await using store = closing(deadLetters(db.options()));
        expect(await store.claim({ pipeline, epoch: 1 }, 'w')).toMatchObject({ keys: [] });
      }),
    );
    await expectUsable(db, withoutHistory);
  });

  test('are migrated by the SQL that the CLI prints for a role without DDL rights, or by --apply', async () => {
    await using db = await letterDatabase(kind);
    await using folder = new CommandFolder();
    await runAll(db, version1);
    const user = await db.poorUser();
    await user.grant();
    const factory = kind === 'postgres' ? 'postgres' : 'mysql';
    writeFileSync(
      folder.file(CONFIG),
      `import { deadLetters, definePipeline, memoryOffsets, ${factory} } from 'strandline';
      const url = process.env.URL;
      export default definePipeline({
        name: '${PIPELINE}',
        source: ${factory}({ url, outbox: { preset: 'strandline' } }),
        offsets: memoryOffsets(),
        deadLetters: deadLetters({ ${factory}: { url } }),
        handle() {},
      });`,
    );
    const asUser = { URL: user.url };
    expect((await folder.ask(['dead-letters', 'list'], asUser)).stderr).toContain(
      'strandline migrate --apply',
    );
    const refused = await folder.ask(['migrate', '--apply'], asUser);
    expect(refused.code).toBe(1);
    expect(refused.stderr).toContain('add column failure_history');
    await runAll(db, statementsOf((await folder.ask(['migrate'], asUser)).stdout));
    expect((await folder.ask(['migrate'], asUser)).stdout).toMatch(/^-- .* up to date/);

    await runAll(db, TO_VERSION_1);
    const applied = await folder.ask(['migrate', '--apply', '--json'], { URL: db.url });
    expect(JSON.parse(applied.stdout)).toMatchObject({ applied: true, from: 1, to: 2 });
    await expectUsable(db, withoutHistory, user.url);
  });

  test('are migrated after an interruption at any statement', async () => {
    await using db = await letterDatabase(kind);
    await using store = closing(deadLetters(db.options()));
    await runAll(db, version1);
    const statements = statementsOf((await store.migrate?.({ apply: false }))?.sql);
    expect(statements).toHaveLength(5);
    for (let done = 2; done < statements.length; done += 1) {
      await runAll(db, statements.slice(0, done));
      expect(await store.migrate?.({ apply: true })).toMatchObject({ from: 1, to: 2 });
      expect(await store.migrate?.({ apply: false })).toEqual({ from: 2, to: 2, sql: '' });
      await runAll(db, TO_VERSION_1);
    }
    await expectUsable(db, withoutHistory);
  });

  test.each(['dead_letters', 'parked_keys'])('that were in use do not get a new %s unasked', async (name) => {
    await using db = await letterDatabase(kind);
    await using store = closing(deadLetters(db.options()));
    await runAll(db, [...golden.lettersDump, `alter table strandline_${name} rename to elsewhere`]);
    await expect(store.claim(fence, 'w')).rejects.toMatchObject({
      code: 'LETTERS_SCHEMA',
      message: expect.stringContaining(`cannot find strandline_${name}`) as string,
    });

    const other = name === 'dead_letters' ? 'parked_keys' : 'dead_letters';
    const { sql } = (await store.migrate?.({ apply: false })) ?? {};
    await runAll(db, ['drop table elsewhere', `delete from strandline_${other}`, ...statementsOf(sql)]);
    expect(await store.claim(fence, 'w')).toMatchObject({ keys: [] });
  });

  test('of a newer version are not migrated, even where they look incomplete', async () => {
    await using db = await letterDatabase(kind);
    await using store = closing(deadLetters(db.options()));
    await runAll(db, [
      ...golden.lettersDump,
      'alter table strandline_letter_owners alter column version set default 99',
      'drop table strandline_parked_keys',
    ]);
    const owners = await db.run('select * from strandline_letter_owners');
    await expect(store.claim(fence, 'w')).rejects.toThrow(/newer release.*found version 99/);
    expect(await db.run('select * from strandline_letter_owners')).toEqual(owners);
    await expect(db.run('select * from strandline_parked_keys')).rejects.toThrow(/exist/);
  });
});
