import { PermanentError } from '@strandline/core';
import { databaseKinds } from '@strandline/test-kit';
import { runPipeline } from 'strandline/testing';
import { describe, expect, test } from 'vitest';
import { increment, InboxDatabase } from '../shared/inbox-database.js';

const KEYS = ['a', 'b', 'c', 'd', 'e'];
const EVENTS = [1, 2, 3].flatMap((ordinal) => KEYS.map((key) => ({ key, id: `${key}${String(ordinal)}` })));

describe.each(databaseKinds)('%s: batchInbox in a pipeline with batches across keys', (kind) => {
  test.each(['throws', 'reports'])(
    'applies each healthy event once when the effect %s a poison event',
    async (how) => {
      await using db = await InboxDatabase.create(kind);
      const apply = increment(db.isPostgres);
      const poison = new Set(['b2', 'd1']);
      const handle = db.batchHandler(async (tx, events, ctx) => {
        for (const event of events) {
          await apply(tx, event, ctx);
          if (!poison.has(event.id)) continue;
          if (how === 'throws') throw new PermanentError('poison');
          ctx.fail(event, new PermanentError('poison'));
        }
      });
      const totals = (): Promise<number[]> => Promise.all(KEYS.map((key) => db.counter(key)));

      const { failed } = await runPipeline({ name: 'shop', batch: { across: 'keys' }, handle }, EVENTS);
      expect(failed.map(({ event }) => event.id)).toEqual(['d1', 'b2']);
      expect(await totals()).toEqual([3, 1, 3, 0, 3]);

      // As after a crash that lost the offset: everything comes again, in other groups.
      poison.clear();
      await runPipeline({ name: 'shop', batch: { across: 'keys', max: 4 }, handle }, EVENTS);
      expect(await totals()).toEqual([3, 3, 3, 3, 3]);
    },
  );
});
