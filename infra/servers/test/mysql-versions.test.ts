import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  mariadbUrlVariable,
  mysqlServersOfRun,
  mysqlUrlVariable,
  startMysqlServer,
  type MysqlServerName,
} from '../src/index.js';
import { waysVariable } from '../src/origins/choose.js';

const matrix: readonly MysqlServerName[] = ['mysql', 'mysql:9', 'mysql:8.0', 'mariadb', 'mariadb:10.11'];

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
