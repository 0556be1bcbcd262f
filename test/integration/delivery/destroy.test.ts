import { readdirSync } from 'node:fs';
import type { Offset } from '@strandline/core';
import {
  TestLog,
  testDatabase,
  testMysqlDatabase,
  testRedis,
  waitUntil,
  type DatabaseKind,
} from '@strandline/test-kit';
import {
  deadLetters,
  definePipeline,
  inbox,
  memoryOffsets,
  mysql,
  postgres,
  redisOffsets,
  type Pipeline,
  type PipelineOptions,
  type PostgresOptions,
} from 'strandline';
import { describe, expect, test } from 'vitest';
import { foreignTable, shop } from '../shared/foreign-outbox.js';
import { InitFolder } from '../shared/init-folder.js';
import { KafkaShop } from '../shared/kafka-shop.js';
import { ONLY_ITS_DATABASE } from '../shared/strandline-command.js';

const OUTBOX = { table: 'outbox', id: 'id', key: 'k' };
const outcomes = (items: Awaited<ReturnType<Pipeline['destroy']>>): string[] =>
  items.map(({ outcome, name }) => `${outcome} ${name}`);

test.each<DatabaseKind>(['postgres', 'mysql', 'mariadb'])(
  'destroy removes a pipeline that init set up on %s, and prints what its role may not do',
  async (kind) => {
    await using db = await shop(kind);
    await using project = new InitFolder();
    const { table, inserts } = foreignTable('Rails', kind);
    await db.run(table);
    const init = await project.runInit('--url', db.url, '--role', db.role, '--apply');
    expect(init, init.stderr).toMatchObject({ code: 0 });
    project.fails = () => true;

    {
      await using pipeline = await project.start();
      for (const insert of inserts) await db.run(insert);
      await waitUntil('all are parked', () => pipeline.status().settled === inserts.length);
      await pipeline.bookmark('before');
      await pipeline.control.hold('0');
      const refused = await project.command('destroy', '--yes');
      expect(refused).toMatchObject({ code: 1, stdout: '' });
      expect(refused.stderr).toMatch(/PIPELINE_RUNNING|PG_SLOT_IN_USE|MYSQL_LOCK_HELD/);
    }

    const listed = await waitUntil('the server has noticed the stop', async () => {
      const answer = await project.command('destroy', '--dry-run');
      return answer.code === 0 ? answer.stdout : null;
    });
    expect(listed).toMatch(/^remove .*offset, 1 bookmark/m);
    expect(listed).toMatch(/^remove .*letters: 6 rows/m);
    const unconfirmed = await project.command('destroy');
    expect(unconfirmed.stderr).toContain('CLI_CONFIRMATION');
    expect(unconfirmed.stdout).toMatch(
      kind === 'postgres' ? /^remove +replication slot/ : /^remove +start record/,
    );

    const done = await project.command('destroy', '--yes');
    // Only the publication is out of the role's reach.
    const denied = kind === 'postgres' ? 1 : 0;
    expect(done, done.stderr).toMatchObject({
      code: denied,
      stderr: expect.stringMatching(ONLY_ITS_DATABASE) as string,
    });
    expect(done.stdout.match(/^denied .*/gm) ?? []).toHaveLength(denied);
    expect(readdirSync(project.offsetsDirectory)).toEqual([]);
    if (denied > 0) await db.run(/^ {2}(.*;)$/m.exec(done.stdout)?.[1] ?? 'no statement was printed');
    const repeated = await project.command('destroy', '--yes', '--json');
    expect(repeated.code).toBe(0);
    expect(JSON.parse(repeated.stdout)).toMatchObject({ items: [] });
    const after = await project.define();
    expect(await after.deadLetters?.counts()).toEqual({ keys: 0, waiting: 0, skipped: 0 });
    // The outbox is still there.
    await db.run('select payload from outbox_events');
  },
);

describe('destroy', () => {
  /** Destroys once the server has noticed that the last reader is gone. */
  async function destroyed(define: () => Pipeline): Promise<string[]> {
    await using pipeline = define();
    await waitUntil('nothing reads the log', () => pipeline.destroy({ dryRun: true }).catch(() => null));
    return outcomes(await pipeline.destroy());
  }

  test('spares a shared publication and the inbox rows of others and other environments, and empties Redis', async () => {
    await using db = await testDatabase();
    await using other = await testDatabase();
    await using redis = await testRedis();
    for (const { pool } of [db, other])
      await pool.query('create table outbox (id serial primary key, k text)');
    const [a, b] = [`${db.name}_a`, `${db.name}_b`];
    const handle = inbox(db.pool, () => undefined);
    const otherStores = () => ({
      offsets: memoryOffsets(),
      deadLetters: deadLetters({ postgres: { url: db.url } }),
    });
    const define = (
      name: string,
      source: Partial<PostgresOptions> = {},
      rest: Partial<PipelineOptions> = {},
    ) =>
      definePipeline({
        name,
        source: postgres({ url: db.url, outbox: OUTBOX, slot: name, publication: 'both', ...source }),
        offsets: redisOffsets({ url: redis.url, keyPrefix: redis.prefix }),
        log: new TestLog(),
        handle,
        ...rest,
      });
    {
      await using first = define(a);
      await using second = define(b);
      await first.start();
      await second.start();
      await db.pool.query("insert into outbox (k) values ('x')");
      await waitUntil('both have handled it', () => first.status().settled + second.status().settled === 2);
      // An owner that does not report to this store is found by its slot.
      await using unseen = define(a, {}, otherStores());
      await expect(unseen.destroy()).rejects.toMatchObject({ code: 'PG_SLOT_IN_USE' });
    }
    await using otherEnvironment = define(a, { url: other.url });
    expect(outcomes(await otherEnvironment.destroy())).toEqual([expect.stringMatching(/^kept inbox /)]);
    await using stranger = define(a, {}, otherStores());
    const seenFromAnotherStore = await waitUntil('nothing reads the log', () =>
      stranger.destroy({ dryRun: true }).catch(() => null),
    );
    expect(outcomes(seenFromAnotherStore)).toContain('kept publication both');

    expect(await destroyed(() => define(a))).toEqual([
      `removed replication slot ${a}`,
      'kept publication both',
      expect.stringMatching(/^removed inbox /),
      expect.stringMatching(/^removed dead letters, history and state /),
      expect.stringMatching(/^removed pipeline /),
    ]);
    expect((await db.pool.query('select distinct inbox from strandline_inbox order by 1')).rows).toEqual([
      { inbox: b },
      { inbox: `${b}:environment` },
      { inbox: `${b}:id` },
    ]);
    await db.pool.query('drop table outbox');
    expect(await destroyed(() => define(b))).toContain('removed publication both');
    expect(
      (await db.pool.query('select from pg_replication_slots where database = $1', [db.name])).rowCount,
    ).toBe(0);
    expect(await redis.client.keys(`${redis.prefix}*`)).toEqual([]);
  });

  test('on MySQL spares other environments, and removes the start record and inbox rows of a dropped outbox', async () => {
    await using db = await testMysqlDatabase('mysql');
    await using other = await testMysqlDatabase('mysql');
    await db.pool.query('create table outbox (id bigint auto_increment primary key, k varchar(10))');
    const storage = new Map<string, Offset>();
    const define = (url = db.url): Pipeline =>
      definePipeline({
        name: 'shop',
        source: mysql({ url, outbox: OUTBOX }),
        offsets: memoryOffsets({ storage }),
        log: new TestLog(),
        handle: inbox(db.pool, () => undefined),
      });
    {
      await using pipeline = define();
      await pipeline.start();
      await db.pool.query("insert into outbox (k) values ('x')");
      await waitUntil('it is handled', () => pipeline.status().settled === 1);
    }
    await using otherEnvironment = define(other.url);
    expect(outcomes(await otherEnvironment.destroy())).toEqual([expect.stringMatching(/^kept inbox /)]);
    await db.pool.query('drop table outbox');
    expect(await destroyed(define)).toEqual([
      expect.stringMatching(/^removed start record/),
      expect.stringMatching(/^removed inbox shop/),
      expect.stringMatching(/^removed dead letters, history and state /),
      'removed pipeline shop in memory',
    ]);
    expect(await destroyed(define)).toEqual([]);
  });

  test('deletes the consumer group and the offsets of all partitions', async () => {
    await using topic = await KafkaShop.open(2);
    const pipeline = await topic.start();
    await topic.untilHeld([pipeline, 2]);
    const otherStores = {
      offsets: memoryOffsets(),
      deadLetters: deadLetters({ ...topic.store, prefix: 'other_' }),
    };
    await expect(topic.define(otherStores).destroy()).rejects.toMatchObject({
      code: 'KAFKA_GROUP',
    });
    await pipeline.stop();
    expect(topic.storage.size).toBe(2);
    expect(await destroyed(() => topic.define())).toEqual([
      expect.stringMatching(/^removed consumer group /),
      expect.stringMatching(/^removed dead letters, history and state /),
      'removed pipeline shop in memory',
    ]);
    expect(await topic.committed(0)).toBeUndefined();
    expect(topic.storage.size).toBe(0);
  });
});
