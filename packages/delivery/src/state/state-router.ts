import type { Logger, OffsetStore } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { overlay } from '../support/overlay.js';
import { withLogKeys } from './redact.js';
import { SqlControls } from './sql-controls.js';
import { MirroredInstances } from './sql-instances.js';
import { StateTables } from './state-tables.js';

/** Decides where a pipeline keeps its pause, holds and instance reports. */
export class StateRouter {
  /** The configured offset store, with `controls` and `instances` leading to wherever those are kept. */
  readonly offsets: OffsetStore;
  readonly offsetStore: OffsetStore;
  /** Null without a SQL store. */
  readonly sqlControls: SqlControls | null = null;
  readonly sqlInstances: MirroredInstances | null = null;
  readonly #tables: StateTables | null = null;
  readonly #isPlain: boolean;

  constructor(config: PipelineConfig, log: Logger) {
    const { offsets, deadLetters, logKeys } = config;
    const store = deadLetters?.state?.();
    const instances = withLogKeys(offsets.instances, config);
    this.offsetStore = offsets;
    this.#isPlain = logKeys === 'plain';
    if (store === undefined) {
      this.offsets = this.#isPlain ? offsets : overlay(offsets, { instances });
      return;
    }
    this.#tables = new StateTables(store, log);
    this.sqlControls = new SqlControls(this.#tables, offsets);
    this.sqlInstances = new MirroredInstances(this.#tables, instances, log);
    this.offsets = overlay(offsets, { controls: this.sqlControls, instances: this.sqlInstances });
  }

  /** Whether this process's reports are failing to reach the SQL store. */
  get isSqlStoreUnwritable(): boolean {
    return this.sqlInstances?.isWritable === false;
  }

  /** From now on this process creates the tables and moves the controls. Commands do neither for a pipeline that has run. */
  start(): void {
    if (this.#tables !== null) this.#tables.isStarted = true;
  }

  /** Whether a key may be written to the controls without an operator having asked for that. */
  async mayStoreKeys(): Promise<boolean> {
    return this.#isPlain || ((await this.#tables?.open()) ?? null) !== null;
  }
}
