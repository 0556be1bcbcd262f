import type { SourceStream } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { kindOf, mysqlServersOfRun } from '@strandline/servers';
import { mysql } from '@strandline/mysql';
import { createMysqlOutbox, insertMysqlRows, rowsOf, testMysqlDatabase, TestLog } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { sourceSuite } from 'strandline/adapter';
import { describeSuite } from './describe-suite.js';
import { mysqlDriver } from './sql-drivers.js';

/**
 * Beginnings of the names of cases that vary only what the client does, with statements and binlog events that the other
 * cases have too. They run on the default version of each kind.
 */
const CLIENT_CASES = [
  'open claims the offset',
  'a position from an earlier log',
  'completed ranges identify',
  'close ends a',
  'close works on a stream',
  'the stream reconnects in the middle',
  'a slow consumer pauses',
  'neither a reconnection nor close',
  'unconfirmed ownership is reported',
  'processes that start together',
];

for (const name of mysqlServersOfRun()) {
  const isDefault = name === kindOf(name);
  const cases = sourceSuite(() => mysqlDriver(name)).filter(
    (each) => isDefault || !CLIENT_CASES.some((start) => each.name.startsWith(start)),
  );
  describeSuite(`${name} as a source`, cases);
  if (!isDefault) continue;

  // This replaces the suite's cases for `releasesLog`.
  test(`${name} releases nothing when a position is confirmed: an older offset is still readable`, async () => {
    await using db = await testMysqlDatabase(name);
    const source = mysql(await createMysqlOutbox(db));
    const offsets = memoryOffsets();
    const readOne = async (confirms: boolean): Promise<string> => {
      const stream: SourceStream = await source.open({
        pipeline: 'confirming',
        load: () => offsets.load('confirming'),
        claim: (seed) => offsets.claim('confirming', seed),
        standby: () => undefined,
        signal: new AbortController().signal,
        log: new TestLog(),
      });
      if (confirms) await insertMysqlRows(db.pool, rowsOf('a'));
      try {
        for await (const { events } of stream.read()) {
          const [event] = events;
          if (event === undefined) continue;
          if (confirms) stream.confirm(event.position);
          return event.id;
        }
        return 'none';
      } finally {
        await stream.close();
      }
    };
    const first = await readOne(true);
    expect(await readOne(false)).toBe(first);
  });
}
