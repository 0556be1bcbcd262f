import type { HandlerContext, OutboxEvent } from '@strandline/core';
import { definePipeline } from '../../src/api/define-pipeline.js';
import type { Pipeline } from '../../src/api/pipeline.js';
import type { PipelineOptions } from '../../../delivery/src/config/options.js';
import { event, recordingLog, STEADY } from '../../../delivery/test/helpers/fixtures.js';
import { ScriptedLog } from '../../../delivery/test/helpers/scripted-log.js';
import { FakeOffsets } from '../../../delivery/test/helpers/fake-offsets.js';

/** Events `from` to `to`, with the keys a, b and c in rotation. Event n commits in second n. */
export function events(from: number, to: number): OutboxEvent[] {
  return Array.from({ length: to - from + 1 }, (_, i) => {
    const n = from + i;
    const commitTime = `2026-01-01T00:00:${String(n).padStart(2, '0')}.000000Z`;
    return {
      ...event('abc'[n % 3] ?? '', n),
      type: n % 2 === 0 ? 'even' : 'odd',
      transaction: { id: String(n), ordinal: 1, commitTime },
    };
  });
}

/** A log of nine events and an offset store, on which tests define pipelines. */
export class ReplayHarness {
  readonly log = new ScriptedLog(events(1, 9));
  readonly offsets = new FakeOffsets();
  readonly logs = recordingLog();
  readonly seen: string[] = [];
  readonly contexts: HandlerContext[] = [];

  define(overrides: Partial<PipelineOptions> = {}): Pipeline {
    return definePipeline({
      name: 'shop',
      source: this.log,
      offsets: this.offsets,
      retry: STEADY,
      commitInterval: 1,
      log: this.logs.log,
      handle: this.handle,
      ...overrides,
    });
  }

  readonly handle = (one: OutboxEvent, ctx: HandlerContext): void => {
    this.seen.push(one.id);
    this.contexts.push(ctx);
  };
}
