import { REMOTE_CLEARING } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import { definePipeline, memoryOffsets } from 'strandline';
import { memorySource, testContext } from 'strandline/testing';
import { expect, test, vi } from 'vitest';
import { rebuildsNeedRows } from '../../src/operations/pruned-rebuilds.js';

const handle = (): void => undefined;
const projection = { handle, onReplayStart: handle };
const prune = { keep: '7d' } as const;
const clearing = Object.assign(() => undefined, { [REMOTE_CLEARING]: { isDeclared: true, remedy: '' } });

test.each([
  ['prune and the hook', { prune, ...projection }, ['pipeline-rebuilds'], 1, 1],
  ['prune and clearsOnRebuild', { prune, handle: clearing }, ['pipeline-rebuilds'], 1, 1],
  ['prune and a loaded hook', { prune, load: () => projection }, ['pipeline-load'], 1, 1],
  ['prune and load', { prune, load: () => ({ handle }) }, ['pipeline-load'], 0, 0],
  ['prune alone', { prune, handle }, [], 0, 0],
  ['the hook alone', projection, [], 0, 1],
])('the warnings about rebuilds, with %s', async (_, options, checks, afterStart, afterPrune) => {
  const warn = vi.fn<(fields: object, message: string) => void>();
  const log = { ...testContext().log, warn, child: () => log };
  const warnings = (): unknown[] => warn.mock.calls.filter(([, message]) => message.includes('rebuilds'));
  const source = Object.assign(memorySource(), { pruner: () => Promise.resolve(null) });
  await using pipeline = definePipeline({
    name: 'pruned',
    source,
    offsets: memoryOffsets(),
    onFailure: 'halt',
    log,
    ...options,
  });
  const findings = pipeline.diagnose().filter(({ found }) => found.includes('rebuilds'));
  expect(findings.map(({ check }) => check)).toEqual(checks);
  await pipeline.start();
  expect(warnings()).toHaveLength(afterStart);
  await pipeline.prune({ ...prune, dryRun: true });
  expect(warnings()).toHaveLength(afterPrune);
});

test.each([
  [true, 36_500, false],
  [true, 7, true],
  [false, 36_500, true],
])('with history.payloads: %s for %d days, rebuilds need the rows: %s', (payloads, days, expected) => {
  const config = { code: { current: projection }, history: { payloads, retention: days * 86_400_000 } };
  expect(rebuildsNeedRows(config as unknown as PipelineConfig)).toBe(expected);
});
