import { MysqlTestOutbox, savedOffset, TestLog } from '@strandline/test-kit';
import type { RowDataPacket } from 'mysql2';
import { definePipeline, memoryOffsets, mysql, type Source } from 'strandline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Patient, problems } from './doctor-patient.js';

type Options = Parameters<typeof mysql>[0];

class MysqlPatient extends Patient<MysqlTestOutbox, Partial<Options>> {
  static async create(kind: 'mysql' | 'mariadb'): Promise<MysqlPatient> {
    const patient = new MysqlPatient(await MysqlTestOutbox.create(kind));
    await patient.run(`create user '${patient.role}'@'%' identified by 'secret'`);
    return patient;
  }

  /** Statements one by one, and comments between them, as somebody would copy them. */
  async run(script: string): Promise<void> {
    const statements = script
      .replaceAll(/--.*$/gm, '')
      .split(';')
      .map((statement) => statement.trim())
      .filter((statement) => statement !== '');
    for (const statement of statements) await this.outbox.db.pool.query(statement);
  }

  protected source(url: URL, changes?: Partial<Options>): Source {
    // A user without any privilege in a database may not enter it.
    if (url.username === this.role) url.pathname = '';
    const outbox = { table: `${this.outbox.db.name}.outbox`, id: 'id', key: 'key', payload: 'payload' };
    return mysql({ url: url.href, start: 'now', outbox, ...changes });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.run(`drop user '${this.role}'@'%'`);
    await this.outbox[Symbol.asyncDispose]();
  }
}

describe.each(['mysql', 'mariadb'] as const)('%s', (kind) => {
  let patient: MysqlPatient;
  const advice = kind === 'mysql' ? { 'mysql-gtid': 'warn' } : {};
  let healthy: Record<string, string>;
  beforeAll(async () => {
    patient = await MysqlPatient.create(kind);
    healthy = problems(await patient.diagnose({}, {}, false));
  });
  afterAll(async () => {
    await patient[Symbol.asyncDispose]();
  });

  test('a stock server passes, with the advice to enable GTIDs on MySQL', () => {
    expect(healthy).toEqual(advice);
  });

  test('a user without any right is told which, and the remedies are statements that make it pass', async () => {
    const findings = await patient.diagnose();
    expect(problems(findings)).toMatchObject({
      'mysql-table': 'fail',
      'mysql-replication-slave': 'fail',
      'mysql-replication-client': 'fail',
    });
    expect(findings.get('mysql-binlog-format')?.result).toBe('pass');
    // MySQL shows nobody's undecided XA transactions to who may not recover them, MariaDB shows them to everyone.
    expect(findings.get('mysql-undecided-xa')?.result).toBe(kind === 'mysql' ? 'warn' : 'pass');
    await patient.run(`grant select on \`${patient.outbox.db.name}\`.outbox to '${patient.role}'@'%'`);
    for (const check of ['mysql-replication-slave', 'mysql-replication-client']) await patient.cure(check);
    if (kind === 'mysql') await patient.cure('mysql-lock-tables', { start: 'snapshot' });
    if (kind === 'mysql') {
      expect((await patient.diagnose()).get('mysql-offset')?.found).toMatch(/^MYSQL_PRIVILEGE/);
      await patient.cure('mysql-undecided-xa');
    }
    const left = problems(await patient.diagnose());
    for (const check of Object.keys(left).filter((name) => !(name in advice))) {
      // One grant can answer several findings.
      if (check in problems(await patient.diagnose())) await patient.cure(check);
    }
    expect(problems(await patient.diagnose({ start: 'snapshot' }))).toEqual(advice);
  });

  test.each([
    ['mysql-table', 'create table t (id bigint primary key, `key` varchar(20) not null) engine = MyISAM'],
    ['mysql-id', 'create table t (id bigint, `key` varchar(20) not null)'],
  ])('%s of %s', async (check, ddl) => {
    const { name } = patient.outbox.db;
    await patient.run(ddl);
    await patient.run(`grant select on \`${name}\`.t to '${patient.role}'@'%'`);
    const remedied = { outbox: { table: `${name}.t`, id: 'id', key: 'key' } };
    const before = (await patient.diagnose(remedied)).get(check);
    expect(before?.result).not.toBe('pass');
    await patient.run((before?.remedy ?? '').replace(/^Run: /, ''));
    expect((await patient.diagnose(remedied)).get(check)?.result).toBe('pass');
    await patient.run('drop table t');
  });

  test.each([
    ['(id bigint, `key` varchar(20), day int) partition by hash (day)', /partition key\.$/],
    ['(id text, `key` varchar(20))', /cannot cover a text column/],
  ])('offers no unique key that the server would refuse for %s', async (definition, advice) => {
    await patient.run(`create table t ${definition}`);
    const outbox = { table: 't', id: 'id', key: 'key' };
    expect((await patient.diagnose({ outbox }, {}, false)).get('mysql-id')?.remedy).toMatch(advice);
    await patient.run('drop table t');
  });

  test('a pipeline that runs, and what its offset says of another table', async () => {
    const offsets = memoryOffsets();
    const pipeline = definePipeline({
      ...{ name: 'orders', source: patient.outbox.source(), offsets, log: new TestLog() },
      handle: () => undefined,
    });
    await pipeline.start();
    const offset = await savedOffset(offsets, 'orders');
    const outbox = { table: 'outbox', id: 'id', key: 'key' };
    const running = await patient.diagnose({ outbox }, { offset }, false);
    expect(running.get('mysql-owner')?.found).toMatch(
      /^connection \d+ of \S+ at \S+ holds the pipeline's lock/,
    );
    expect(problems(running)).toEqual({ ...advice, 'mysql-start': 'warn' });
    await pipeline.stop();
    if (offset === null) throw new Error('nothing was saved');
    const foreign = { ...offset, identity: { ...offset.identity, table: 'another.outbox' } };
    expect(
      (await patient.diagnose({ outbox }, { offset: foreign }, false)).get('mysql-offset'),
    ).toMatchObject({ result: 'fail', found: expect.stringContaining('MYSQL_OFFSET_FOREIGN') as string });
  });

  test('it leaves nothing behind', async () => {
    const left = async (): Promise<unknown> => {
      const [rows] = await patient.outbox.db.pool.query<RowDataPacket[]>(
        'select (select count(*) from information_schema.tables where table_schema = database()) as tables',
      );
      return rows[0];
    };
    const before = await left();
    await patient.diagnose({ start: 'snapshot' }, {}, false);
    expect(await left()).toEqual(before);
  });
});

describe('RDS', () => {
  test('keeps its binlog by a setting of its own, which is off as it comes', async () => {
    await using patient = await MysqlPatient.create('mysql');
    // As the service has it: a table for the settings, and a procedure that changes them.
    await patient.run(`create table mysql.rds_configuration (name varchar(100) primary key, value varchar(100), description varchar(300));
      insert into mysql.rds_configuration values ('binlog retention hours', null, '')`);
    await patient.outbox.db.pool.query(
      `create procedure mysql.rds_set_configuration (in setting varchar(100), in hours int)
       update mysql.rds_configuration set value = hours where name = setting`,
    );
    try {
      await patient.run(`grant select on \`${patient.outbox.db.name}\`.outbox to '${patient.role}'@'%';
        grant execute on procedure mysql.rds_set_configuration to '${patient.role}'@'%'`);
      const unasked = (await patient.diagnose()).get('mysql-binlog-age');
      expect(unasked).toMatchObject({ result: 'warn' });
      await patient.run(unasked?.remedy ?? '');
      const before = (await patient.diagnose()).get('mysql-binlog-age');
      expect(before).toMatchObject({
        result: 'fail',
        remedy: "call mysql.rds_set_configuration('binlog retention hours', 168); -- as the master user",
      });
      await patient.run(before?.remedy ?? '');
      const after = await patient.diagnose();
      expect(after.get('mysql-binlog-age')).toMatchObject({
        result: 'pass',
        found: 'the binlog is kept for 7 d 0 h',
      });
      expect(after.get('mysql-version')?.found).toContain('(rds)');
    } finally {
      await patient.run('drop procedure mysql.rds_set_configuration; drop table mysql.rds_configuration');
    }
  });
});
