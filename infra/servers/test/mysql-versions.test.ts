import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  mariadbUrlVariable,
  mysqlServersOfRun,
  mysqlUrlVariable,
  prepareMysqlServer,
  startMysqlServer,
  type MysqlServerName,
} from '../src/index.js';
import { waysVariable } from '../src/origins/choose.js';

const matrix: readonly MysqlServerName[] = ['mysql', 'mysql:9', 'mysql:8.0', 'mariadb', 'mariadb:10.11'];
const images = ['mysql:8.4', 'mysql:9', 'mysql:8.0', 'mariadb:11.8', 'mariadb:10.11'];

beforeEach(() => {
  for (const variable of [mysqlUrlVariable, mariadbUrlVariable, waysVariable]) vi.stubEnv(variable, '');
});
afterEach(() => void vi.unstubAllEnvs());

describe('the MySQL and MariaDB servers of a run', () => {
  test('are every tested version', () => {
    expect(mysqlServersOfRun()).toEqual(matrix);
  });

  test('are of a kind that the environment names that one alone', () => {
    vi.stubEnv(waysVariable, 'environment,local');
    vi.stubEnv(mysqlUrlVariable, 'mysql://root@127.0.0.1:1');
    expect(mysqlServersOfRun()).toEqual(['mysql', 'mariadb', 'mariadb:10.11']);
    vi.stubEnv(mariadbUrlVariable, 'mysql://root@127.0.0.1:1');
    expect(mysqlServersOfRun()).toEqual(['mysql', 'mariadb']);
  });

  test('a version that can’t be had says what would have it', async () => {
    vi.stubEnv(waysVariable, 'local');
    await expect(startMysqlServer('mysql:5.7')).rejects.toMatchObject({
      code: 'SERVER_UNAVAILABLE',
      message: expect.stringMatching(/^No MySQL 5\.7 to be had:.*no local build/s) as string,
      remedy: expect.stringMatching(/^Start Docker/) as string,
    });
  });
});

/** Has the images that it is asked for, and refuses to make containers of them. */
class EngineStandIn {
  readonly asked: string[] = [];
  readonly created: { image: string; command: readonly string[]; environment: readonly string[] }[] = [];
  readonly http: Server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => {
      const path = (request.url ?? '').replace(/^\/v[\d.]+/, '');
      const image = /^\/images\/(.+)\/json/.exec(path)?.[1];
      response.setHeader('content-type', 'application/json');
      if (path.startsWith('/_ping')) {
        response.end('OK');
      } else if (image !== undefined) {
        this.asked.push(decodeURIComponent(image));
        response.end(JSON.stringify({ Id: image, RepoTags: [image] }));
      } else if (path.startsWith('/containers/create')) {
        const body = JSON.parse(Buffer.concat(chunks).toString()) as Record<'Image', string> &
          Record<'Cmd' | 'Env', string[]>;
        this.created.push({ image: body.Image, command: body.Cmd, environment: body.Env });
        response.writeHead(500).end(JSON.stringify({ message: 'no containers here' }));
      } else {
        response.end(path.startsWith('/containers/json') ? '[]' : '{}');
      }
    });
  });

  get address(): string {
    return `tcp://127.0.0.1:${String((this.http.address() as AddressInfo).port)}`;
  }
}

describe('with a Docker engine, they', () => {
  const engine = new EngineStandIn();
  beforeAll(() => new Promise<void>((resolve) => void engine.http.listen(0, '127.0.0.1', resolve)));
  afterAll(() => {
    engine.http.closeAllConnections();
    engine.http.close();
  });
  beforeEach(() => {
    vi.stubEnv('DOCKER_HOST', engine.address);
    vi.stubEnv('TESTCONTAINERS_RYUK_DISABLED', 'true');
  });

  test('are images, one of each version, looked up before the tests', async () => {
    vi.stubEnv(waysVariable, 'docker');
    await Promise.all(matrix.map(prepareMysqlServer));
    expect(engine.asked.toSorted()).toEqual(images.toSorted());
  });

  test('are started as containers of these images, with the settings of every server', async () => {
    vi.stubEnv(waysVariable, 'docker');
    for (const name of matrix)
      await expect(startMysqlServer(name)).rejects.toThrow(/docker: .*no containers here/);
    await expect(startMysqlServer('mysql:8.0.36')).rejects.toThrow(/No MySQL 8\.0\.36 to be had/);
    expect(engine.created.map(({ image }) => image)).toEqual([...images, 'mysql:8.0.36']);
    for (const { image, command, environment } of engine.created) {
      expect(command).toContain('--binlog-row-metadata=FULL');
      expect(command).toContain(image.startsWith('mysql') ? '--gtid-mode=ON' : '--binlog-format=ROW');
      const password = image.startsWith('mysql') ? /^MYSQL_ROOT_PASSWORD=./ : /^MARIADB_ROOT_PASSWORD=./;
      expect(environment).toContainEqual(expect.stringMatching(password));
    }
  });
});
