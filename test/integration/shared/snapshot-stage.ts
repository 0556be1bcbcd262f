import { setTimeout as sleep } from 'node:timers/promises';
import type { Offset } from '@strandline/core';
import { waitUntil, type SourceTuning, type TestOutbox } from '@strandline/test-kit';
import type { Handler, OutboxEvent, Pipeline } from 'strandline';
import { Pipelines, type Settings } from './pipelines.js';

export const inSnapshot = ({ position }: OutboxEvent): boolean => position.startsWith('snapshot:');

/** Pipelines with `start: 'snapshot'` that stop without a drain. */
export class SnapshotStage extends Pipelines {
  /** @param tuning of every pipeline's source */
  constructor(
    outbox: TestOutbox,
    readonly tuning: SourceTuning = {},
  ) {
    super(outbox);
  }

  override define(handle?: Handler, settings: Settings = {}): Pipeline {
    const source = { start: 'snapshot', ...this.tuning, ...settings.source } as const;
    return super.define(handle, { drainTimeout: 0, commitInterval: 10, ...settings, source });
  }

  /** Handles the events of `keys` and blocks the others. Stops once the saved offset matches, and returns the handled ids. */
  async interrupt(
    keys: readonly string[],
    matches: (offset: Offset) => boolean,
    during?: () => Promise<unknown>,
  ): Promise<string[]> {
    const handled: string[] = [];
    await using pipeline = await this.start(async ({ id, key }, { signal }) => {
      if (keys.includes(key)) handled.push(id);
      else await sleep(60_000, undefined, { signal });
    });
    await during?.();
    const saved = waitUntil('the offset is saved', () => {
      const offset = this.savedOffset(this.name);
      return offset !== undefined && matches(offset);
    });
    await Promise.race([saved, pipeline.finished]);
    return handled;
  }
}
