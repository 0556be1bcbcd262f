import { expect, test } from 'vitest';
import { Checkpointer } from '../../src/checkpoint/checkpointer.js';
import { versionOf } from '../../src/checkpoint/control-memory.js';
import type { FirstCheckpoint } from '../../src/checkpoint/first-checkpoint.js';
import type { SessionContext } from '../../src/engine/session-context.js';
import { fieldsOf } from '../../src/support/progress.js';

const controls = { revision: 0, paused: null, held: [] };

/** A session in a log that stands still. */
function idleSession(follows: string | null): Checkpointer {
  const context = {
    config: { commitInterval: 100 },
    stream: { offset: { watermark: '10' } },
    executor: { progress: { watermark: '10', settled: 0 } },
    counters: { filtered: 0 },
  } as unknown as SessionContext;
  const identity = fieldsOf({ controls: versionOf(controls) });
  const first = { id: '2.0', follows, identity, isOffsetBehind: false } as FirstCheckpoint;
  return new Checkpointer(context, first, null, () => controls);
}

test('an idle offset that names no checkpoint is committed, once', () => {
  const checkpointer = idleSession(null);
  expect(checkpointer.needsCommit).toBe(true);
  checkpointer.saved(checkpointer.unchanged());
  expect(checkpointer.needsCommit).toBe(false);
});

test('an idle offset that names a checkpoint needs no commit', () => {
  expect(idleSession('1.4').needsCommit).toBe(false);
});
