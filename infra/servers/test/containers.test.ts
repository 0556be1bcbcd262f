import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  mysqlServersOfRun,
  prepareMysqlServer,
  startKafka,
  startMysqlServer,
  startPostgres,
  startPubsub,
  startRedis,
} from '../src/index.js';
import { waysVariable } from '../src/origins/choose.js';
import { DockerContainer } from '../src/origins/docker-container.js';
import { EngineStandIn } from './engine-stand-in.js';

const engine = new EngineStandIn();
const address = await engine.listen();
afterAll(() => {
  engine.close();
});
beforeEach(() => {
  engine.reset();
  vi.stubEnv('DOCKER_HOST', address);
  vi.stubEnv('TESTCONTAINERS_RYUK_DISABLED', 'true');
  vi.stubEnv(waysVariable, 'docker');
});
afterEach(() => void vi.unstubAllEnvs());

describe('where a Docker engine answers', () => {
  test.each(Object.entries({ startPostgres, startRedis }))('%s takes local binaries', async (_, start) => {
    vi.stubEnv(waysVariable, '');
    engine.fault = 'no creation';
    await using server = await start({ exclusive: true });
    expect(server.origin).toBe('local');
    expect(engine.containers).toEqual([]);
  });

  test('a version without a local build comes from its image', async () => {
    vi.stubEnv(waysVariable, '');
    await prepareMysqlServer('mysql:5.7');
    expect(engine.images).toEqual(['mysql:5.7']);
  });

  test('docker,local tries the container first', async () => {
    vi.stubEnv(waysVariable, 'docker,local');
    engine.fault = 'no creation';
    await using server = await startRedis();
    expect(server.origin).toBe('local');
    expect(engine.containers).toHaveLength(1);
  });
});

describe('the images', () => {
  const images = ['mysql:8.4', 'mysql:9', 'mysql:8.0', 'mariadb:11.8', 'mariadb:10.11'];
  beforeEach(() => {
    engine.fault = 'no creation';
  });

  test('of MySQL and MariaDB are looked up before the tests', async () => {
    await Promise.all(mysqlServersOfRun().map(prepareMysqlServer));
    expect(engine.images.toSorted()).toEqual(images.toSorted());
  });

  test('of MySQL and MariaDB get the settings of every server, and load no time zones', async () => {
    for (const name of mysqlServersOfRun())
      await expect(startMysqlServer(name)).rejects.toThrow(/docker: .*no containers here/);
    await expect(startMysqlServer('mysql:8.0.36')).rejects.toThrow(/No MySQL 8\.0\.36 to be had/);
    expect(engine.containers.map(({ Image }) => Image)).toEqual([...images, 'mysql:8.0.36']);
    for (const { Image, Cmd, Env } of engine.containers) {
      expect(Cmd).toContain('--binlog-row-metadata=FULL');
      expect(Cmd).toContain(Image.startsWith('mysql') ? '--gtid-mode=ON' : '--binlog-format=ROW');
      const password = Image.startsWith('mysql') ? /^MYSQL_ROOT_PASSWORD=./ : /^MARIADB_ROOT_PASSWORD=./;
      expect(Env).toContainEqual(expect.stringMatching(password));
      expect(Env).toContain('MYSQL_INITDB_SKIP_TZINFO=1');
    }
  });

  test('of Kafka listens on the port that it advertises, published on loopback only', async () => {
    await expect(startKafka()).rejects.toThrow(/no containers here/);
    const [container] = engine.containers;
    const variables = container?.Env.join('\n') ?? '';
    const port = /ADVERTISED_LISTENERS=PLAINTEXT:\/\/127\.0\.0\.1:(\d+)/.exec(variables)?.[1] ?? '';
    expect(variables).toContain(`KAFKA_LISTENERS=PLAINTEXT://:${port},`);
    expect(container?.HostConfig.PortBindings).toEqual({
      [`${port}/tcp`]: [{ HostIp: '127.0.0.1', HostPort: port }],
    });
  });
});

describe('a container', () => {
  async function started(): Promise<DockerContainer> {
    const container = await DockerContainer.launch({ image: 'redis:7', containerPort: 6379, command: [] });
    await container.start();
    return container;
  }

  test.each(Object.entries({ startPostgres, startRedis, startKafka, startPubsub }))(
    'of %s that exits fails the test with its log, and is removed',
    async (_, start) => {
      engine.fault = 'exit';
      await expect(start()).rejects.toMatchObject({
        code: 'SERVER_START_FAILED',
        message: expect.stringContaining('code 1. The end of its log:\nstarting\nbad setting\n') as string,
      });
      expect(engine.containers.map(({ state }) => state)).toEqual(['removed']);
    },
  );

  test('whose port is taken is replaced, up to three attempts', async () => {
    engine.fault = 'port taken';
    await expect(startRedis()).rejects.toMatchObject({ code: 'SERVER_START_FAILED' });
    expect(engine.containers.map(({ state }) => state)).toEqual(['removed', 'removed', 'removed']);
  });

  test('shows its log while it runs', async () => {
    expect(await (await started()).diagnosis()).toMatch(/^It runs.*bad setting/s);
  });

  test('that ended by itself can be signalled, killed and started again', async () => {
    const container = await started();
    for (const each of engine.containers) each.state = 'stopped';
    await container.signal('SIGTERM');
    await container.kill();
    await container.start();
    await container.start();
    expect(await container.isRunning()).toBe(true);
    await container.close();
    await container.close();
    expect(engine.containers.map(({ state }) => state)).toEqual(['removed']);
  });
});
