import { databaseKinds, testOutbox, waitUntil } from '@strandline/test-kit';
import type { OutboxEvent } from 'strandline';
import { expect, test } from 'vitest';
import { Pipelines } from '../shared/pipelines.js';

test.each(databaseKinds)(
  "%s: with visibility 'committed', a handler that reads its row on another connection always finds it",
  async (kind) => {
    await using outbox = await testOutbox(kind);
    await using app = new Pipelines(outbox);
    const notFound: string[] = [];
    const handle = async (event: OutboxEvent): Promise<void> => {
      if (!(await outbox.has(event.id))) notFound.push(event.id);
      app.record(event);
    };
    await app.start(handle, { concurrency: 4 });
    await using writers = outbox.writers({ linger: 0, interval: 0, rows: 1, rollbacks: 0, keys: 500 });
    await waitUntil('many were read back', () => app.handled.length >= 3_000, {
      progress: () => app.handled.length,
    });
    await writers.stop();
    expect(notFound).toEqual([]);
  },
);
