import type { InstanceDetails, Pipeline, PipelineStatus, Totals } from '@strandline/pipeline';
import { groupLabelOf } from './group-label.js';
import { ServerPoller, type ServerStats } from './server-poller.js';

export interface MetricsSnapshot {
  readonly status: PipelineStatus;
  readonly totals: Totals;
  readonly details: InstanceDetails;
  readonly server: ServerStats | null;
  readonly groupLabel: (group: string) => string;
  /** `now` is from `performance.now()`, and `wall` from `Date.now()`. */
  readonly now: number;
  readonly wall: number;
}

/** Takes one snapshot of each pipeline for all instruments of a scrape. */
export class Snapshots {
  readonly #pipelines: readonly { readonly pipeline: Pipeline; readonly server: ServerPoller }[];
  #taken: readonly MetricsSnapshot[] | null = null;

  constructor(pipelines: readonly Pipeline[]) {
    const now = (): number => performance.now();
    this.#pipelines = pipelines.map((pipeline) => ({ pipeline, server: new ServerPoller(pipeline, now) }));
  }

  /** The snapshots are cached until the next microtask, so that the instruments of one scrape share them. */
  take(): readonly MetricsSnapshot[] {
    if (this.#taken !== null) return this.#taken;
    this.#taken = this.#pipelines.map(({ pipeline, server }) => ({
      status: pipeline.status(),
      totals: pipeline.totals(),
      details: pipeline.details(),
      server: server.latest(),
      groupLabel: groupLabelOf(pipeline),
      now: performance.now(),
      wall: Date.now(),
    }));
    queueMicrotask(() => {
      this.#taken = null;
    });
    return this.#taken;
  }

  /** Resolves when no poll is in progress. */
  async idle(): Promise<void> {
    for (const { server } of this.#pipelines) await server.idle();
  }

  close(): void {
    for (const { server } of this.#pipelines) server.close();
  }
}
