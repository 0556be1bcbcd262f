import { StrandlineError, type LogReaderRequest, type OutboxReader } from '@strandline/core';
import { MemorySqlStore } from '@strandline/test-kit/memory-sql-store';
import { LivePipeline, configure } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { FakeStore, position, recordingLog } from '../../../delivery/test/helpers/fixtures.js';
import { pass, sleep, useManualClock } from '../../../delivery/test/helpers/manual-clock.js';
import { ScriptedLog } from '../../../delivery/test/helpers/scripted-log.js';
import { RECOVERY } from '../../src/runner-recovery.js';

useManualClock();

test('the scan of existing rows ends, and closes its connection, if a later step of the start fails', async () => {
  const table = { pages: 0, connections: 0 };
  // A table too large to scan during the start. Like a real reader, it fails once its signal has aborted.
  const outbox = ({ signal }: Pick<LogReaderRequest, 'signal'>): Promise<OutboxReader> => {
    table.connections += 1;
    return Promise.resolve({
      async *scan() {
        for (;;) {
          await sleep(100);
          signal.throwIfAborted();
          yield [String((table.pages += 1))];
        }
      },
      logEnd: () => Promise.resolve(position(0)),
      close: () => Promise.resolve(void (table.connections -= 1)),
    } as unknown as OutboxReader);
  };
  const deadLetters = new MemorySqlStore(() => Date.now()).store({ state: false });
  // The step after the scan has begun asks the store for its server.
  const instance = (): Promise<string> =>
    table.pages === 0
      ? Promise.resolve('first')
      : Promise.reject(new StrandlineError('LETTERS_UNAVAILABLE', 'The store is down.', 'Wait.'));
  Object.assign(deadLetters.checkpoints ?? {}, { instance });
  const config = configure({
    name: 'shop',
    source: Object.assign(new ScriptedLog(), { outbox }),
    offsets: new FakeStore(),
    deadLetters,
    history: { retention: '7d' },
    handle: () => undefined,
    log: recordingLog().log,
  });

  const [failure] = await Promise.all([
    new LivePipeline(config, RECOVERY).start().catch((error: unknown) => error),
    pass(10_000),
  ]);
  expect(failure).toMatchObject({ code: 'LETTERS_UNAVAILABLE' });
  const { pages } = table;
  await pass(10_000);
  expect(pages).toBeGreaterThan(0);
  expect(table).toEqual({ pages, connections: 0 });
});
