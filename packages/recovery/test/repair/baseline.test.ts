import type { IdListStore, OutboxReader } from '@strandline/core';
import { expect, test } from 'vitest';
import { Background } from '../../../delivery/src/session/background.js';
import { Baseline } from '../../src/repair/baseline.js';
import { SILENT_LOG } from '../../../delivery/src/telemetry/logger.js';
import { events, FakeStore, pipelineConfig, position } from '../../../delivery/test/helpers/fixtures.js';
import { IDENTITY, ScriptedLog } from '../../../delivery/test/helpers/scripted-log.js';

/** Takes the baseline of a table whose log has the events 1 to 3, and ends at `end`. */
async function baselineOf(rows: string[], end: number): Promise<{ ids: string[]; isComplete: boolean }> {
  const outbox = {
    async *scan() {
      yield await Promise.resolve(rows);
    },
    read: (references: unknown[]) => Promise.resolve(references.map(() => null)),
    logEnd: () => Promise.resolve(position(end)),
    close: () => Promise.resolve(),
  } as unknown as OutboxReader;
  const source = Object.assign(new ScriptedLog(events('abc')), { outbox: () => Promise.resolve(outbox) });
  const offsets = new FakeStore();
  const config = pipelineConfig({ source, offsets });
  const offset = await offsets.claim(config.name, { identity: IDENTITY, watermark: position(0) });
  const [ids, notes] = [[] as string[], new Map<string, string>()];
  const lists = {
    notes: () => Promise.resolve(notes),
    setNote: (_: string, list: string, note: string) => Promise.resolve(notes.set(list, note)),
    setPage: (_: string, __: string, ___: number, page: string[]) => Promise.resolve(ids.push(...page)),
  } as unknown as IdListStore;
  await new Baseline({ pipeline: config.name, config, lists, log: SILENT_LOG }).start(
    offset,
    false,
    new Background(),
  );
  return { ids, isComplete: [...notes.values()].every((note) => !note.includes('"takenAt":null')) };
}

test('the log is read only up to the last row, if every row waits in it', async () => {
  // The reader never gets that far.
  expect(await baselineOf(['3', '1', '2'], 1_000)).toEqual({ ids: [], isComplete: true });
});

test('as many events as rows do not end the reading, if some are of other rows', async () => {
  expect(await baselineOf(['old', '3'], 3)).toEqual({ ids: ['old'], isComplete: true });
});
