import { rowsInTurn, TcpProxy, TestLog, testOutbox, testRedis, waitUntil } from '@strandline/test-kit';
import { deadLetters, definePipeline, redisOffsets } from 'strandline';
import { expect, test } from 'vitest';

test('the log names the store that is down, and announces its recovery once, after it', async () => {
  await using outbox = await testOutbox('postgres');
  await using redis = await testRedis();
  await using toSqlStore = await TcpProxy.start(outbox.url);
  await using toRedis = await TcpProxy.start(redis.url);
  const log = new TestLog();
  await using pipeline = definePipeline({
    name: 'outages',
    source: outbox.source(),
    offsets: redisOffsets({ url: toRedis.url, keyPrefix: redis.prefix.slice(0, -1) }),
    deadLetters: deadLetters({ postgres: { url: toSqlStore.url } }),
    log,
    handle: () => undefined,
  });
  await pipeline.start();
  const recoveries = (): string[] =>
    log.lines.map(({ message }) => message).filter((message) => / again\.?$/.test(message));

  toSqlStore.cut();
  await outbox.insert(rowsInTurn(3, 3));
  const failures = [
    'cannot save the checkpoint in the SQL store',
    'Cannot write to the SQL store',
    'cannot read pause',
  ];
  await waitUntil('the outage is logged', () => failures.every((words) => log.has(words)));
  expect([recoveries(), log.has('cannot save the offset')]).toEqual([[], false]);
  toSqlStore.mend();
  await waitUntil('every part has recovered', () => recoveries().length >= 4);
  expect(recoveries().toSorted()).toEqual([
    'The SQL store accepts writes again.',
    'pause and hold state is readable again',
    'the SQL store accepts checkpoints again',
    'the dead-letter table is reachable again',
  ]);

  toRedis.cut();
  await outbox.insert(rowsInTurn(3, 3));
  await waitUntil('the outage is logged', () => log.has('cannot save the offset'));
  expect(recoveries()).toHaveLength(4);
  toRedis.mend();
  await waitUntil('it has recovered', () => log.has('the offset store is reachable again'));
  expect([recoveries().length, failures.map((words) => log.count(words))]).toEqual([5, [1, 1, 1]]);
});
