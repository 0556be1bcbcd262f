import { createOutbox, testDatabase, TestLog } from '@strandline/test-kit';
import pg from 'pg';
import { memoryOffsets, postgres } from 'strandline';
import { expect, test, vi } from 'vitest';

test('checks of ownership that are due at once do not queue in pg, which deprecates that', async () => {
  await using db = await testDatabase();
  const offsets = memoryOffsets();
  const stream = await postgres(await createOutbox(db)).open({
    pipeline: 'queue',
    load: () => offsets.load('queue'),
    claim: (seed) => offsets.claim('queue', seed),
    standby: () => undefined,
    signal: new AbortController().signal,
    log: new TestLog(),
  });
  try {
    const query = vi.spyOn(pg.Client.prototype, 'query');
    const proofs = [1, 2, 3].map(async () => stream.proveOwnership?.());
    // No reply can have arrived yet.
    await new Promise((resolve) => {
      process.nextTick(resolve);
    });
    expect(query).toHaveBeenCalledTimes(1);
    await Promise.all(proofs);
    expect(query.mock.calls.length).toBeGreaterThanOrEqual(3);
  } finally {
    await stream.close();
  }
});
