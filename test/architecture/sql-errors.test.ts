import { describe, expect, test } from 'vitest';
import { suggestsReadOnly } from '../../packages/handlers/src/inbox/common/driver-errors.ts';
import * as mysqlSource from '../../packages/mysql/src/connection/connect-errors.ts';
import { streamError } from '../../packages/mysql/src/continuity/stream-errors.ts';
import * as mysqlInit from '../../packages/mysql/src/setup/session.ts';
import * as postgresSource from '../../packages/postgres/src/connection/connect-errors.ts';
import * as postgresInit from '../../packages/postgres/src/setup/session.ts';
import { mysqlErrorKind, postgresErrorKind } from '../../packages/sql/src/index.ts';
import { explain } from '../../packages/stores/src/sql/database/failures.ts';

/** SQLSTATEs, error numbers and socket codes. */
type Codes = readonly (string | number)[];

const SQL_STATES: Record<number, string> = { 1062: '23000', 1064: '42000' };

function driverError(code: string | number, message = 'failed'): Error {
  const fields = typeof code === 'number' ? { errno: code, sqlState: SQL_STATES[code] ?? 'HY000' } : { code };
  return Object.assign(new Error(message), fields);
}

describe.each([
  {
    name: 'Postgres',
    kindOf: postgresErrorKind,
    source: postgresSource,
    streamWaits: postgresSource.isWaitedOut,
    init: postgresInit,
    transient: [
      'ECONNRESET',
      '08006',
      '25P03',
      '40001',
      '40P01',
      '53300',
      '55006',
      '55P03',
      '57014',
      '57P01',
    ],
    permanent: ['22P02', '23505', '42501', '42601', '42703', '42P01', '54000', 'CERT_HAS_EXPIRED'],
    readOnly: ['25006'],
    passing: ['55000', '58P01', '0A000', '72000', 'YB001'],
    timeLimit: [],
    lockedOut: [
      driverError('08P01', 'SASL authentication failed'),
      driverError('08P01', 'no such user'),
      driverError('28000', 'role "app" is not permitted to log in'),
    ],
    refusedLogin: ['28000', '28P01', '3D000', '42501'],
  },
  {
    name: 'MySQL',
    kindOf: mysqlErrorKind,
    source: mysqlSource,
    streamWaits: (error: Error) => mysqlSource.isTransient(streamError(error, '')),
    init: mysqlInit,
    transient: ['ECONNRESET', 1021, 1040, 1053, 1203, 1205, 1213, 1226, 1317, 1412, 2013, 3101, 3572, 9001],
    permanent: [1054, 1062, 1064, 1142, 1146, 1153, 1227, 1366, 'CERT_HAS_EXPIRED'],
    readOnly: [1290, 1792, 1836, 1874],
    passing: [1105, 1135, 3098, 3796],
    timeLimit: [1969, 3024],
    lockedOut: [1129, 1130, 3118, 4151].map((errno) => driverError(errno)),
    refusedLogin: [1044, 1045, 1049, 1251, 1524, 1698],
  },
])('$name errors', ({ kindOf, source, streamWaits, init, ...codes }) => {
  const store = (
    error: Error,
    isConnecting = false,
  ): { readonly code: string; readonly transient: boolean } =>
    explain('db', kindOf(error), error, { ddl: [] }, isConnecting);
  const reactions = (code: Codes[number]): object => {
    const error = driverError(code);
    return {
      sourceRetries: streamWaits(error),
      storeRetries: store(error).transient,
      inboxDefers: suggestsReadOnly(error),
    };
  };

  test.each<Codes[number]>([...codes.transient, ...codes.passing])(
    '%s is retried by the source and the store',
    (code) => {
      expect(reactions(code)).toEqual({ sourceRetries: true, storeRetries: true, inboxDefers: false });
    },
  );

  test.each<Codes[number]>(codes.permanent)('%s is retried by neither', (code) => {
    expect(reactions(code)).toEqual({ sourceRetries: false, storeRetries: false, inboxDefers: false });
  });

  test.each<Codes[number]>(codes.readOnly)('%s makes all three wait for a primary', (code) => {
    expect(reactions(code)).toEqual({ sourceRetries: true, storeRetries: true, inboxDefers: true });
  });

  test.each<Codes[number]>(codes.timeLimit)('%s stops the source, and rejects no dead letter', (code) => {
    expect(reactions(code)).toEqual({ sourceRetries: false, storeRetries: true, inboxDefers: false });
  });

  test.each(codes.lockedOut)(
    'a login that may be refused for a while is waited out, but is no outage',
    (error) => {
      expect(source.connectError(error, 'db')).toMatchObject({
        code: expect.stringMatching(/_AUTHENTICATION$/) as string,
        transient: true,
      });
      expect(init.connectError(error, 'db')).toMatchObject({ code: 'SETUP_LOGIN' });
      expect(store(error, true)).toMatchObject({ code: 'LETTERS_CONFIG', transient: true });
    },
  );

  test.each<Codes[number]>(codes.refusedLogin)('%s at login is permanent for every caller', (code) => {
    const error = driverError(code);
    expect(source.connectError(error, 'db').transient).toBe(false);
    expect(init.connectError(error, 'db')).toMatchObject({ code: 'SETUP_LOGIN' });
    expect(store(error, true).code).toBe('LETTERS_CONFIG');
  });
});
