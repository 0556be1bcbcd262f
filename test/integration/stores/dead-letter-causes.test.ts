import { databaseKinds, testDatabase, testMysqlDatabase, waitUntil } from '@strandline/test-kit';
import { deadLetters, definePipeline, memoryOffsets, type OutboxEvent } from 'strandline';
import { memorySource, testContext } from 'strandline/testing';
import { assert, expect, test } from 'vitest';

const CAUSES: Readonly<Record<string, Error>> = {
  'key-a': new AggregateError([new Error('connect ECONNREFUSED 10.0.0.1:443')]),
  'key-b': new AggregateError([new Error('connect ECONNREFUSED 10.0.0.2:443')]),
  'key-c': new Error('no route to https://user:hunter2@mail'),
};

test.each(databaseKinds)(
  '%s: failing keys are grouped, shown and found by their root cause',
  async (kind) => {
    await using db = kind === 'postgres' ? await testDatabase() : await testMysqlDatabase(kind);
    const lines: object[] = [];
    const note = (fields: object): void => void lines.push(fields);
    const log = { ...testContext().log, warn: note, error: note, child: () => log };
    await using pipeline = definePipeline({
      name: 'mails',
      source: memorySource(Object.keys(CAUSES).map((key) => ({ key }))),
      offsets: memoryOffsets(),
      deadLetters: deadLetters(
        kind === 'postgres' ? { postgres: { url: db.url } } : { mysql: { url: db.url } },
      ),
      breaker: false,
      log,
      retry: { attempts: 1 },
      parking: { schedule: null },
      handle({ key }: OutboxEvent) {
        throw new TypeError('fetch failed', { cause: CAUSES[key] });
      },
    });
    await pipeline.start();
    await waitUntil('the keys are parked', () => pipeline.status().parkedEvents === 3);

    expect((await pipeline.errors()).groups).toMatchObject([
      {
        error: { message: 'fetch failed; caused by AggregateError; caused by connect ECONNREFUSED *:*' },
        parked: 2,
      },
      { error: { message: 'fetch failed; caused by no route to https://*' }, parked: 1 },
    ]);
    assert(pipeline.deadLetters !== null);
    expect((await pipeline.deadLetters.list()).map(({ failure }) => failure?.error)).toContainEqual(
      expect.objectContaining({ message: 'fetch failed', causes: 'no route to https://***@mail' }),
    );
    expect(JSON.stringify(lines)).toContain('ECONNREFUSED 10.0.0.2');
    expect(JSON.stringify(lines)).not.toContain('hunter2');
    expect((await pipeline.deadLetters.retry({ error: 'ECONNREFUSED' })).toSorted()).toEqual([
      'key-a',
      'key-b',
    ]);
  },
);
