import { chmodSync, chownSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import {
  startMariadb,
  startMysql,
  startPostgres,
  withConnection,
  type MysqlServer,
  type PostgresServer,
} from '@strandline/servers';
import { openDatabase } from '../../../packages/cli/src/init/open-database.js';
import { parseTarget } from '../../../packages/cli/src/init/connection-url.js';
import { examine } from '../../../packages/cli/src/inspect/examine.js';
import { definedPipelines } from '../../../packages/delivery/src/environment/defined.js';
import { endClient, PostgresEndpoint } from '@strandline/sql';
import {
  testDatabase,
  TestLog,
  testMysqlDatabase,
  testRedis,
  testRedisCluster,
  uniqueName,
  waitUntil,
} from '@strandline/test-kit';
import pg from 'pg';
import {
  deadLetters,
  definePipeline,
  env,
  memoryOffsets,
  mysql,
  postgres,
  redisOffsets,
  type Source,
} from 'strandline';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { TestAuthority } from '../../../packages/handlers/test/webhook/certificates.js';

const TABLE = 'create table outbox (id varchar(100) primary key)';
const READING = {
  outbox: { table: 'outbox', id: 'id', key: 'id' },
  start: 'now',
  reconnect: { initialDelay: 10, maxDelay: 50 },
} as const;
let folder: string;

beforeAll(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'strandline-connections-'));
  chmodSync(folder, 0o755); // The servers may run as another user.
  const authority = await TestAuthority.create();
  const { cert, key } = await authority.issue('127.0.0.1');
  for (const [name, text] of Object.entries({ ca: authority.cert, cert, key, 'postgres-key': key }))
    writeFileSync(file(name), text);
});
afterEach(() => void vi.unstubAllEnvs());
afterAll(() => {
  rmSync(folder, { recursive: true });
});

function file(name: string): string {
  return path.join(folder, name);
}

function fromSecretFile(value: string): string {
  writeFileSync(file('secret'), `${value}\n`);
  vi.stubEnv('CONNECTION_SECRET_FILE', file('secret'));
  return env('CONNECTION_SECRET');
}

async function run(url: string, ...statements: string[]): Promise<void> {
  if (url.startsWith('mysql')) {
    await withConnection(url, async (connection) => {
      for (const sql of statements) await connection.query(sql);
    });
    return;
  }
  const client = new pg.Client(url);
  await client.connect();
  try {
    for (const sql of statements) await client.query(sql);
  } finally {
    await client.end();
  }
}

function sourceAt(url: string): Source {
  return url.startsWith('mysql') ? mysql({ url, ...READING }) : postgres({ url, ...READING });
}

interface Running extends AsyncDisposable {
  readonly log: TestLog;
  /** Inserts a row, and waits for the handler and for an answer of the dead-letter table. */
  deliver(adminUrl: string): Promise<void>;
}

async function start(url: string, source = sourceAt(url)): Promise<Running> {
  const seen = new Set<string>();
  const log = new TestLog();
  const name = uniqueName();
  // It stays in the config when it has stopped, so the next one is a further consumer and no rename.
  definedPipelines().add({ name });
  const pipeline = definePipeline({
    name,
    source,
    offsets: memoryOffsets(),
    deadLetters: deadLetters(url.startsWith('mysql') ? { mysql: { url } } : { postgres: { url } }),
    log,
    handle: ({ id }) => void seen.add(id),
  });
  await pipeline.start();
  return {
    log,
    async deliver(adminUrl) {
      const id = uniqueName();
      await run(adminUrl, `insert into outbox values ('${id}')`);
      await Promise.race([pipeline.finished, waitUntil('the row is delivered', () => seen.has(id))]);
      expect(await pipeline.deadLetters?.counts()).toBeDefined();
    },
    [Symbol.asyncDispose]: () => pipeline[Symbol.asyncDispose](),
  };
}

async function survey(url: string): Promise<unknown> {
  return (await openDatabase(parseTarget(url))).survey(['outbox']);
}

/** The source, the dead-letter table and init all accept the URL. */
async function expectAccepted(url: string, adminUrl: string): Promise<void> {
  await survey(url);
  await using running = await start(url);
  await running.deliver(adminUrl);
}

async function expectRefused(url: string, message: RegExp): Promise<void> {
  await expect(survey(url)).rejects.toThrow(message);
  await expect(start(url)).rejects.toThrow(message);
}

/** init, the source, doctor and the dead-letter table all report a refused login with this remedy. */
async function expectLoginRefused(url: string, remedy: RegExp): Promise<void> {
  const isMysql = url.startsWith('mysql');
  const refusal = (code: string): object => ({ code, remedy: expect.stringMatching(remedy) as string });
  const pipeline = (letters = {}): ReturnType<typeof definePipeline> =>
    definePipeline({
      name: uniqueName(),
      source: sourceAt(url),
      offsets: memoryOffsets(),
      log: new TestLog(),
      handle: () => undefined,
      ...letters,
    });
  await expect(survey(url)).rejects.toMatchObject(refusal('SETUP_LOGIN'));
  await using plain = pipeline();
  await expect(plain.start()).rejects.toMatchObject(
    refusal(isMysql ? 'MYSQL_AUTHENTICATION' : 'PG_AUTHENTICATION'),
  );
  const store = deadLetters(isMysql ? { mysql: { url } } : { postgres: { url } });
  await using withStore = pipeline({ deadLetters: store });
  const { findings } = await examine(withStore);
  for (const place of ['source', 'deadLetters']) {
    const failed = findings.find((finding) => finding.place === place && finding.result === 'fail');
    expect(failed?.remedy).toMatch(remedy);
  }
  await expect(withStore.deadLetters?.counts()).rejects.toMatchObject(refusal('LETTERS_CONFIG'));
}

/** The server changes the password first, and the file follows only after a login has been refused. */
async function expectRotation(url: string, adminUrl: string, ...rotate: string[]): Promise<void> {
  await using running = await start(fromSecretFile(url));
  await running.deliver(adminUrl);
  await run(adminUrl, ...rotate);
  await waitUntil('a login is refused', () =>
    JSON.stringify(running.log.lines).includes('Update the password where the config reads it'),
  );
  writeFileSync(file('secret'), url.replace(':one@', ':two@'));
  await running.deliver(adminUrl);
}

describe('Postgres with TLS', () => {
  const TERMINATE = "select pg_terminate_backend(pid, 5000) from pg_stat_activity where usename = 'app'";
  let server: PostgresServer;
  const url = (query: string, host = '127.0.0.1'): string =>
    `postgres://app:one@${host}:${String(server.port)}/postgres?${query.replace('=CA', `=${file('ca')}`)}`;

  beforeAll(async () => {
    server = await startPostgres({ exclusive: true, origin: 'local' });
    const { uid, gid } = statSync(server.dataDirectory ?? '');
    chownSync(file('postgres-key'), uid, gid);
    chmodSync(file('postgres-key'), 0o600);
    await run(
      server.url,
      `alter system set ssl_cert_file = '${file('cert')}'`,
      `alter system set ssl_key_file = '${file('postgres-key')}'`,
      'alter system set ssl = on',
      "create role app login replication password 'one'",
      'alter database postgres owner to app',
      'set role app',
      TABLE,
    );
    // The application's role is admitted over TLS only.
    writeFileSync(
      path.join(server.dataDirectory ?? '', 'pg_hba.conf'),
      'host all postgres all trust\nhostssl all app all scram-sha-256\n',
    );
    await server.restart();
  });
  afterAll(() => server[Symbol.asyncDispose]());

  test.each([
    ['sslmode=no-verify', '127.0.0.1'],
    ['sslmode=require&sslrootcert=CA&channel_binding=require', '127.0.0.1'],
    ['sslmode=verify-ca&uselibpqcompat=true&sslrootcert=CA', 'localhost'],
  ])('accepts %s', (query, host) => expectAccepted(url(query, host), server.url));

  test.each([
    ['sslmode=prefer', '127.0.0.1', /certificate.*sslrootcert.*sslmode=no-verify/],
    ['sslmode=verify-ca&sslrootcert=CA', 'localhost', /altnames.*uselibpqcompat/],
    ['sslmode=no-verify&require_auth=md5', '127.0.0.1', /scram-sha-256.*require_auth/],
  ])('refuses %s', (query, host, message) => expectRefused(url(query, host), message));

  test('a login without TLS is told of sslmode, and of pg_hba.conf', () =>
    expectLoginRefused(url('sslmode=disable'), /Add sslmode=verify-full.*pg_hba\.conf/));

  test('without a TLS parameter, every connection is encrypted', () => expectAccepted(url(''), server.url));

  test('PGSSLMODE decides where the URL does not', async () => {
    vi.stubEnv('PGSSLMODE', 'disable');
    await expectRefused(url(''), /no encryption/);
    vi.stubEnv('PGSSLMODE', 'require');
    await expectRefused(url(''), /certificate/);
  });

  test.each([
    ['admits only plain text', 'hostnossl all app all scram-sha-256'],
    ['asks for another proof over TLS', 'hostssl all app all ident\nhost all app all scram-sha-256'],
  ])('without a TLS parameter, a pipeline follows a pg_hba.conf that %s, and back', async (_, rules) => {
    const admit = async (text: string): Promise<void> => {
      const hba = path.join(server.dataDirectory ?? '', 'pg_hba.conf');
      writeFileSync(hba, `host all postgres all trust\n${text}\n`);
      await server.restart();
    };
    await using running = await start(url(''));
    try {
      await admit(rules);
      await running.deliver(server.url);
    } finally {
      await admit('hostssl all app all scram-sha-256');
    }
    await running.deliver(server.url);
  });

  test.each(['sslmode=no-verify', ''])('a wrong password over TLS is not blamed on TLS (%s)', (query) =>
    expectLoginRefused(url(query).replace(':one@', ':two@'), /^(?!.*sslmode).*password/),
  );

  test('channel_binding=require refuses a server that skips authentication', () =>
    expectRefused(`${server.url}?sslmode=no-verify&channel_binding=require`, /"none".*channel_binding/));

  test('outlasts a failing password function', async () => {
    let failures = 1;
    const password = (): string => {
      if (failures-- > 0) throw new Error('rate exceeded');
      return 'one';
    };
    const connection = { connectionString: url('sslmode=no-verify').replace(':one', ''), password };
    await using running = await start(server.url, postgres({ connection, ...READING }));
    // The owner's background work connects too, and would use up a given number of failures.
    failures = Infinity;
    await run(server.url, TERMINATE);
    await waitUntil('the failure is logged', () =>
      JSON.stringify(running.log.lines).includes('The password function failed (rate exceeded)'),
    );
    failures = 0;
    await running.deliver(server.url);
  });

  test('follows a rotated URL file', async () => {
    try {
      await expectRotation(url('sslmode=no-verify'), server.url, "alter role app password 'two'", TERMINATE);
    } finally {
      await run(server.url, "alter role app password 'one'");
    }
  });

  test('chooses among hosts by role, again after a promotion', async () => {
    await using standby = await startPostgres({ exclusive: true, origin: 'local' });
    writeFileSync(path.join(standby.dataDirectory ?? '', 'standby.signal'), '');
    await standby.restart();
    const hosts = `:${String(standby.port)},127.0.0.1:${String(server.port)}/`;
    const both = standby.url.replace(/:\d+\//, hosts);
    const portOf = async (endpoint: PostgresEndpoint): Promise<number> => {
      const { client } = await endpoint.open({ connectionTimeoutMillis: 10_000 });
      await endClient(client);
      return client.port;
    };
    const writable = new PostgresEndpoint(`${both}?target_session_attrs=read-write`);
    const preferred = new PostgresEndpoint(`${both}?target_session_attrs=prefer-standby`);
    await expectAccepted(both, server.url);
    expect([await portOf(writable), await portOf(preferred)]).toEqual([server.port, standby.port]);
    await server.stop();
    await expect(portOf(writable)).rejects.toMatchObject({ code: 'SQL_NO_HOST', transient: true });
    await run(standby.url, 'select pg_promote()');
    expect([await portOf(writable), await portOf(preferred)]).toEqual([standby.port, standby.port]);
    await server.start();
  });
});

describe('MariaDB with TLS', () => {
  let server: MysqlServer;
  let admin: string;
  const url = (query: string, host = '127.0.0.1'): string =>
    `mysql://app:one@${host}:${String(server.port)}/shop?${query.replace('=CA', `=${file('ca')}`)}`;

  beforeAll(async () => {
    server = await startMariadb({
      exclusive: true,
      origin: 'local',
      settings: { ssl: 'ON', 'ssl-cert': file('cert'), 'ssl-key': file('key') },
    });
    admin = await server.createDatabase('shop');
    await run(
      admin,
      TABLE,
      "create user app identified by 'one' require ssl",
      'grant replication slave, binlog monitor on *.* to app',
      'grant all on shop.* to app',
    );
  });
  afterAll(() => server[Symbol.asyncDispose]());

  test.each([
    ['', '127.0.0.1'],
    ['ssl-mode=PREFERRED', '127.0.0.1'],
    ['ssl-mode=VERIFY_IDENTITY&ssl-ca=CA', '127.0.0.1'],
    ['ssl-mode=VERIFY_CA&ssl-ca=CA', 'localhost'],
  ])('accepts %s', (query, host) => expectAccepted(url(query, host), admin));

  test.each([
    ['tls=true', '127.0.0.1', /certificate.*ssl-ca.*REQUIRED/],
    ['ssl-mode=VERIFY_IDENTITY&ssl-ca=CA', 'localhost', /altnames.*VERIFY_CA/],
  ])('refuses %s', (query, host, message) => expectRefused(url(query, host), message));

  test('a login without TLS to an account with REQUIRE SSL is told of ssl-mode', () =>
    expectLoginRefused(url('ssl-mode=DISABLED'), /password.*ssl-mode=REQUIRED/));

  test.each(['ssl-mode=REQUIRED', ''])('a wrong password over TLS is not blamed on TLS (%s)', (query) =>
    expectLoginRefused(url(query).replace(':one@', ':two@'), /^(?!.*ssl-mode).*password/),
  );

  test('follows a rotated URL file', async () => {
    try {
      await expectRotation(
        url('ssl-mode=REQUIRED'),
        admin,
        "alter user app identified by 'two'",
        'kill user app',
      );
    } finally {
      await run(admin, "alter user app identified by 'one'");
    }
  });
});

test('require_secure_transport admits a URL without a TLS parameter, and one that disables TLS is told of ssl-mode', async () => {
  await using server = await startMysql({ exclusive: true, origin: 'local' });
  const url = await server.createDatabase('shop');
  await run(url, TABLE, 'set global require_secure_transport = ON');
  await expectAccepted(url, `${url}?ssl={"rejectUnauthorized":false}`);
  await expectLoginRefused(`${url}?ssl-mode=DISABLED`, /Add ssl-mode=REQUIRED/);
});

test('a server whose TLS is too old for Node is used in plain text, unless the URL asks for TLS', async () => {
  const settings = { ssl: 'ON', 'ssl-cert': file('cert'), 'ssl-key': file('key'), 'tls-version': 'TLSv1.1' };
  await using server = await startMariadb({ exclusive: true, origin: 'local', settings });
  const url = await server.createDatabase('shop');
  await run(url, TABLE);
  await expectAccepted(url, url);
  await expectRefused(`${url}?ssl-mode=PREFERRED`, /TLS with .* failed/);
});

test.each(['postgres', 'mariadb'] as const)(
  '%s without TLS is used only where TLS is optional',
  async (kind) => {
    // MariaDB 11.4 and later offer TLS by default.
    await using server = kind === 'mariadb' ? await startMariadb({ settings: { ssl: 'OFF' } }) : null;
    await using db = await (server === null ? testDatabase() : testMysqlDatabase('mariadb', server.url));
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
    await run(db.url, TABLE);
    await expectAccepted(db.url, db.url);
    expect(warn).not.toHaveBeenCalled();
    await expectRefused(`${db.url}?sslmode=require`, /does not support.*mode=disable/i);
    await expectAccepted(`${db.url}?sslmode=prefer`, db.url);
    expect(JSON.stringify(warn.mock.calls).includes('STRANDLINE_NO_TLS')).toBe(kind === 'postgres');
  },
);

test('Redis follows a rotated URL file', async () => {
  await using redis = await testRedis();
  const username = uniqueName();
  const url = (password: string): string => Object.assign(new URL(redis.url), { username, password }).href;
  await redis.client.acl('SETUSER', username, 'on', '>one', '~*', '+@all');
  try {
    await using store = redisOffsets({ url: fromSecretFile(url('one')), keyPrefix: redis.key('o') });
    expect(await store.load('shop')).toBeNull();
    await redis.client.acl('SETUSER', username, 'resetpass', '>two');
    await redis.client.call('CLIENT', 'KILL', 'USER', username);
    const refusal = await waitUntil('a login is refused', () =>
      store
        .load('shop')
        .catch((error: unknown) => (String(error).includes('refused the user') ? error : undefined)),
    );
    expect(refusal).toMatchObject({ code: 'OFFSETS_AUTH', transient: true });
    writeFileSync(file('secret'), url('two'));
    expect(await store.load('shop')).toBeNull();
  } finally {
    await redis.client.acl('DELUSER', username);
  }
});

test('Redis Cluster works with the ACL that its error advises, and follows a rotated password file', async () => {
  await using redis = await testRedisCluster();
  const onEach = (command: string, ...values: string[]): Promise<unknown> =>
    Promise.all(redis.client.nodes('master').map((node) => node.call(command, ...values)));
  await onEach('ACL', 'SETUSER', 'app', 'on', '>cluster-one', '~strandline:*', '+@connection', '+info');
  await using store = redisOffsets({
    ...redis.connection,
    connection: { username: 'app', password: fromSecretFile('cluster-one') },
  });
  const refusal = await store.load('shop').then(() => '', String);
  await onEach('ACL', 'SETUSER', 'app', ...(refusal.match(/\+[@\w|]+/g) ?? []));
  await store.claim('shop', { identity: {}, watermark: '0/1:0' });
  expect(await store.list()).toHaveLength(1);

  writeFileSync(file('secret'), 'cluster-two');
  await onEach('ACL', 'SETUSER', 'app', 'resetpass', '>cluster-two');
  await onEach('CLIENT', 'KILL', 'USER', 'app');
  const offset = await waitUntil('the store has reconnected', () =>
    store.load('shop').catch(() => undefined),
  );
  expect(offset).toMatchObject({ watermark: '0/1:0' });
});
