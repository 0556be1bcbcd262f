import { NO_CONTROLS, type Controls, type ControlStore } from './controls.js';
import type { InstanceReport, InstanceStore } from './instances.js';

/** Runs `work`, or rejects if the store cannot be used for the pipeline. */
type Run = <T>(pipeline: string, work: () => T) => Promise<T>;

/** The pause, holds and status reports of pipelines that have no SQL store, as in tests. */
export class MemoryState {
  readonly #controls = new Map<string, Controls>();
  readonly #reports = new Map<
    string,
    Map<string, { readonly report: InstanceReport; readonly until: number }>
  >();
  readonly #now: () => number;

  /** @param now milliseconds on any clock */
  constructor(now: () => number) {
    this.#now = now;
  }

  controls(run: Run): ControlStore {
    const stored = (pipeline: string): Controls => this.#controls.get(pipeline) ?? NO_CONTROLS;
    return {
      load: (pipeline) => run(pipeline, () => stored(pipeline)),
      newer: (pipeline, revision) =>
        run(pipeline, () => (stored(pipeline).revision === revision ? null : stored(pipeline))),
      change: (pipeline, read, { paused, held }) =>
        run(pipeline, () => {
          if (stored(pipeline).revision !== read.revision) return null;
          this.#controls.set(pipeline, { revision: read.revision + 1, paused, held: [...held] });
          return stored(pipeline);
        }),
    };
  }

  instances(run: Run): InstanceStore {
    const current = (pipeline: string) =>
      [...(this.#reports.get(pipeline) ?? [])].filter(([, { until }]) => until > this.#now());
    return {
      report: (pipeline, report, ttl) =>
        run(pipeline, () => {
          const mine = { report: structuredClone(report), until: this.#now() + ttl };
          this.#reports.set(pipeline, new Map([...current(pipeline), [report.id, mine]]));
        }),
      leave: (pipeline, id) => run(pipeline, () => void this.#reports.get(pipeline)?.delete(id)),
      list: (pipeline) => run(pipeline, () => current(pipeline).map(([, { report }]) => report)),
    };
  }

  remove(pipeline: string): void {
    this.#controls.delete(pipeline);
    this.#reports.delete(pipeline);
  }
}
