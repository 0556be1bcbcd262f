import { describe, expect, it } from 'vitest';
import { errnoOf } from '@strandline/sql';
import { connectError, isTransient } from '../src/connection/connect-errors.js';
import { MysqlSourceError } from '../src/config/errors.js';
import { streamError } from '../src/continuity/stream-errors.js';
import { containing } from './matchers.js';

const TARGET = 'db.example:3306';

function serverError(errno: number, message = `server says ${String(errno)}`): Error {
  return Object.assign(new Error(message), { errno, code: 'ER_SOMETHING' });
}

function networkError(code: string): Error {
  return Object.assign(new Error(`connect ${code} 127.0.0.1:1`), { code, errno: -111 });
}

describe('a failed connect', () => {
  it.each<[string, Error, string]>([
    ['a wrong password', serverError(1045), 'MYSQL_AUTHENTICATION'],
    ['no privilege on the database', serverError(1044), 'MYSQL_AUTHENTICATION'],
    ['an unsupported authentication method', serverError(1251), 'MYSQL_AUTHENTICATION'],
    ['a missing database', serverError(1049), 'MYSQL_DATABASE_MISSING'],
    ['no privilege on the table', serverError(1142), 'MYSQL_PRIVILEGE'],
    ['no replication privilege', serverError(1227), 'MYSQL_PRIVILEGE'],
    ['a refused connection', networkError('ECONNREFUSED'), 'MYSQL_UNREACHABLE'],
    ['no such host', networkError('ENOTFOUND'), 'MYSQL_UNREACHABLE'],
    ['a timeout', networkError('ETIMEDOUT'), 'MYSQL_UNREACHABLE'],
    ['too many connections', serverError(1040), 'MYSQL_UNREACHABLE'],
  ])('%s', (_, cause, code) => {
    const error = connectError(cause, TARGET);
    expect(error).toMatchObject({ code, cause });
    expect(error.message).toContain(cause.message);
    expect(error.message).toContain(TARGET);
    expect(error.message.endsWith(error.remedy)).toBe(true);
  });

  it.each([
    [1040, 'Too many connections', 'raise max_connections'],
    [1203, 'User app already has more than…', '@@global.max_user_connections + 20'],
    [1226, "User 'app' has exceeded the 'max_user_connections' resource", 'with max_user_connections 0'],
    [
      1226,
      "User 'app' has exceeded the 'max_user_connections' resource (current value: 30)",
      'with max_user_connections 50',
    ],
    [1226, "User 'app' has exceeded the 'max_questions' resource", 'max_queries_per_hour 0'],
  ])('at the limit %i (%s) says how to raise it', (errno, message, remedy) => {
    expect(connectError(serverError(errno, message), TARGET).remedy).toContain(remedy);
  });

  it('to a host with several addresses reports the first error', () => {
    const cause = new AggregateError([networkError('ECONNREFUSED'), networkError('ENETUNREACH')]);
    expect(connectError(cause, TARGET)).toMatchObject({
      code: 'MYSQL_UNREACHABLE',
      message: containing('ECONNREFUSED'),
    });
  });

  it('that is already explained is returned unchanged', () => {
    const error = new MysqlSourceError('MYSQL_VERSION', 'Old.', 'Upgrade.');
    expect(connectError(error, TARGET)).toBe(error);
  });
});

describe('isTransient', () => {
  it.each<[string, unknown, boolean]>([
    ['a shutdown', serverError(1053), true],
    ['a killed session of MySQL', serverError(3169), true],
    ['a killed session of MariaDB', serverError(1927), true],
    ['a deadlock', serverError(1213), true],
    ['offline mode', serverError(3032), true],
    ['a proxy without a server', serverError(2013), true],
    ['a refused connection', networkError('ECONNREFUSED'), true],
    ['a reset connection', networkError('ECONNRESET'), true],
    ['a connection that ended', new Error('Connection lost: the server ended it'), true],
    ['a wrong certificate', networkError('CERT_HAS_EXPIRED'), false],
    ['a syntax error', serverError(1064), false],
    ['a purged log', serverError(1236), false],
    ['a programming error', new TypeError('x is not a function'), false],
    [
      'a transient source error',
      new MysqlSourceError('MYSQL_UNREACHABLE', 'x', 'y', { transient: true }),
      true,
    ],
    ['a permanent source error', new MysqlSourceError('MYSQL_DECODE', 'x', 'y'), false],
  ])('%s', (_, error, transient) => {
    expect(isTransient(error)).toBe(transient);
  });
});

it('errnoOf returns 0 for an error without a number', () => {
  expect([errnoOf(serverError(1236)), errnoOf(new Error('x')), errnoOf('text')]).toEqual([1236, 0, 0]);
});

it.each([3024, 1969])('names the time limit that has ended a query with error %i', (errno) => {
  const error = streamError(Object.assign(new Error('Query execution was interrupted'), { errno }), '');
  expect(error.message).toMatch(/^The server's time limit has ended a query.*max_execution_time/s);
});
