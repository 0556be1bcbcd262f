import { StrandlineError, type Offset, type Source } from '@strandline/core';
import { memoryOffsets } from '@strandline/stores/local';
import { MemorySqlStore } from '@strandline/test-kit/memory-sql-store';
import fc from 'fast-check';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { overlay } from '../../delivery/src/support/overlay.js';
import { event, recordingLog } from '../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../delivery/test/helpers/scripted-log.js';
import { definePipeline } from '../src/api/define-pipeline.js';
import type { Pipeline } from '../src/api/pipeline.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** All read the outbox of `shop`. `tools` has no outbox of its own. */
const DATABASES = ['shop', 'staging', 'test', 'tools'] as const;
const steps = fc.array(
  fc.tuple(
    fc.constantFrom(...DATABASES),
    fc.constantFrom('run', 'resume', 'move', 'assign', 'lose the offset'),
  ),
  { minLength: 6, maxLength: 12 },
);

test('in any schedule, a database with its own outbox reaches the pipeline only if it has been assigned it', async () => {
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom(...DATABASES),
      fc.boolean(),
      steps,
      async (first, sharesOffsets, schedule) => {
        const [log, sql] = [new ScriptedLog([]), new MemorySqlStore()];
        const storages = new Map<string, Map<string, Offset>>();
        const storageName = (name: string) => (sharesOffsets ? '' : name);
        const attempt = async (name: string, act: (pipeline: Pipeline) => Promise<unknown>) => {
          const storage = storages.get(storageName(name)) ?? new Map<string, Offset>();
          storages.set(storageName(name), storage);
          const urlDatabase = {
            name,
            foreignTable: name === 'shop' ? null : 'shop.outbox',
            seesOutboxOf: () => Promise.resolve(true),
            inspect: () => Promise.resolve({ hasOwnTable: name !== 'tools' }),
          };
          const pipeline = definePipeline({
            name: 'orders',
            source: overlay<Source>(log, { urlDatabase }),
            offsets: memoryOffsets({ storage }),
            deadLetters: sql.store({ state: false }),
            log: recordingLog().log,
            handle: () => undefined,
          });
          const result = await act(pipeline).then(
            () => 'done',
            (error: unknown) => (error as { code: string }).code,
          );
          log.append(event('a', log.head + 1));
          await vi.advanceTimersByTimeAsync(500);
          await Promise.all([pipeline.stop(), vi.advanceTimersByTimeAsync(2_000)]);
          return result;
        };

        let assigned: string = first;
        for (const [name, step] of [[first, 'run'] as const, ...schedule]) {
          if (step === 'lose the offset') {
            storages.delete(storageName(name));
            continue;
          }
          if (step === 'assign' || (step === 'run' && name === 'shop')) assigned = name;
          const result = await attempt(name, async (pipeline) => {
            if (step === 'resume') await pipeline.control.resume();
            if (step === 'move' || step === 'assign')
              await pipeline.offset.set('now', undefined, { force: step === 'assign' });
            if (step === 'run' || step === 'assign') await pipeline.start();
          });
          expect(result).toBe(['shop', 'tools', assigned].includes(name) ? 'done' : 'PIPELINE_IDENTITY');
        }
      },
    ),
    { numRuns: 40 },
  );
});

test("a start does not take another database's SQL store when it cannot look for that outbox", async () => {
  const sql = new MemorySqlStore();
  const define = (name: string, more: Partial<Source> = {}) =>
    definePipeline({
      name: 'orders',
      source: overlay<Source>(new ScriptedLog([event('a', 1)]), {
        urlDatabase: {
          name,
          foreignTable: null,
          seesOutboxOf: () => Promise.reject(new StrandlineError('MYSQL_CONNECT', 'No connection.', 'None.')),
          inspect: () => Promise.resolve({ hasOwnTable: true }),
        },
        ...more,
      }),
      offsets: memoryOffsets(),
      deadLetters: sql.store({ state: false }),
      log: recordingLog().log,
      handle: () => undefined,
    });
  const shop = define('shop');
  await shop.start();
  await vi.advanceTimersByTimeAsync(500);
  await Promise.all([shop.stop(), vi.advanceTimersByTimeAsync(2_000)]);

  const staging = define('staging', {
    compareIdentity: () => Promise.resolve({ differences: ['table shop.outbox'], mayHaveMoved: false }),
  });
  await expect(staging.start()).rejects.toMatchObject({ code: 'MYSQL_CONNECT' });
  await staging.stop();
});
