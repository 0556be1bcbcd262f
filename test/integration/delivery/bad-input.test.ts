import { databaseKinds, offsetName, rowsOf, testOutbox } from '@strandline/test-kit';
import { definePipeline, mysql, postgres } from 'strandline';
import { describe, expect, test } from 'vitest';
import { Pipelines } from '../shared/pipelines.js';
import { changedUrl } from '../shared/source-app.js';

describe.each(databaseKinds)('bad input on %s', (kind) => {
  const isPostgres = kind === 'postgres';
  const prefix = isPostgres ? 'PG' : 'MYSQL';

  /** The refusal of a pipeline whose URL has these parts, and everything that it wrote. */
  async function refusalWith(change: Parameters<typeof changedUrl>[1]) {
    await using outbox = await testOutbox(kind);
    await using app = new Pipelines(outbox);
    // Not the outbox's own source, which takes the name of its user from the URL.
    const options = {
      url: changedUrl(outbox.url, change),
      outbox: { table: 'outbox', id: 'id', key: 'key' },
    };
    const source = isPostgres ? postgres(options) : mysql({ ...options, start: 'now' });
    const error = await app.refusal(
      app.keep(definePipeline({ name: 'app', source, ...app.shared, handle: app.record })),
    );
    return { error, written: JSON.stringify([error, error.message, error.stack, app.log.lines]) };
  }

  test('nobody listens', async () => {
    const { error } = await refusalWith({ port: '1' });
    expect(error).toMatchObject({ code: `${prefix}_UNREACHABLE`, transient: true });
    expect(error.message).toMatch(isPostgres ? /127\.0\.0\.1:1\/.*ECONNREFUSED/ : /127\.0\.0\.1:1/);
  });

  test('the password is wrong, and is not shown', async () => {
    const { error, written } = await refusalWith({ password: 'wrong-s3cret' });
    expect(error).toMatchObject({ code: `${prefix}_AUTHENTICATION`, transient: false });
    if (isPostgres) expect(error.message).toMatch(/refused the login.*pg_hba\.conf/s);
    expect(written).not.toContain('wrong-s3cret');
  });

  test('the database does not exist', async () => {
    const { error } = await refusalWith({ pathname: '/no_such_db' });
    expect(error).toMatchObject({ code: `${prefix}_DATABASE_MISSING` });
    expect(error.message).toMatch(/no_such_db/);
  });

  test('a saved position that no source has written is refused until it is corrected', async () => {
    await using outbox = await testOutbox(kind);
    await using app = new Pipelines(outbox);
    const first = await app.start();
    const ids = await outbox.insert(rowsOf('a'));
    await app.untilHandled(1);
    await app.stop(first);
    const name = offsetName(app.storage.keys(), 'app');
    const saved = app.storage.get(name) ?? expect.fail('nothing is saved');
    app.storage.set(name, { ...saved, watermark: isPostgres ? 'mysql-bin.000001:4:1' : 'nonsense' });
    expect(await app.refusal(app.define())).toMatchObject({ code: `${prefix}_POSITION` });
    app.storage.set(name, saved);
    ids.push(...(await outbox.insert(rowsOf('a'))));
    const second = await app.start();
    await app.untilHandled(2);
    expect(app.ids).toEqual(ids);
    await app.stop(second);
  });

  test.each([
    ['is the first of its transaction', ['before'], []],
    ['follows another row of its transaction', ['first'], ['before']],
  ])(
    'a row without a key that %s stops the pipeline, until another rule delivers it',
    async (_, earlier, same) => {
      await using outbox = await testOutbox(kind);
      await using session = await outbox.session();
      await session.run(
        `ALTER TABLE outbox ${isPostgres ? 'ALTER key DROP NOT NULL' : 'MODIFY `key` varchar(255)'}`,
      );
      await using app = new Pipelines(outbox);
      const rows = (...payloads: string[]) => payloads.map((payload) => ({ key: 'a', payload }));
      const payloads = (): unknown[] => app.handled.map(({ payload }) => payload);
      const stopping = () => app.start(app.record, { onUndeliverable: 'stop' });
      const pipeline = await stopping();
      await outbox.insert(rows(...earlier));
      // The source refuses the row before it knows whether the one before it is visible.
      await outbox.insert([
        ...rows(...same),
        { key: null as unknown as string, payload: 'itself' },
        ...rows('after'),
      ]);
      await outbox.insert(rows('next transaction'));
      const refused = { code: `${prefix}_NULL_KEY` };
      const error = await app.failure(pipeline);
      expect(error).toMatchObject(refused);
      const ordinal = String(same.length + 1);
      expect(error.position).toMatch(new RegExp(isPostgres ? `:${ordinal}$` : `;${ordinal};`));
      expect(payloads()).toEqual([...earlier, ...same]);
      expect(app.log.has(isPostgres ? 'lost the connection' : 'lost the binlog connection')).toBe(false);

      expect(await app.failure(await stopping()), 'after a restart').toMatchObject(refused);
      const corrected = await app.start(app.record, { source: { nullKey: 'unordered' } });
      const ofKey = [...earlier, ...same, 'after', 'next transaction'];
      await app.untilHandled(ofKey.length + 1);
      expect(payloads().toSorted()).toEqual([...ofKey, 'itself'].toSorted());
      expect(payloads().filter((payload) => payload !== 'itself')).toEqual(ofKey);
      await app.stop(corrected);
    },
  );
});
