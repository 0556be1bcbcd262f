import { SOURCE_DATABASE, type OffsetStore, type OutboxEvent, type SourceDatabase } from '@strandline/core';
import { definePipeline, type Pipeline } from '@strandline/pipeline';
import type { Clock } from '../clock.js';
import { rowNumberOf } from '../recovery/events.js';
import { PIPELINE } from '../recovery/oracle.js';
import type { Process } from '../recovery/process.js';
import { PLAIN_SETUP } from '../recovery/scenario.js';
import { RecoverySource } from '../recovery/source.js';
import { World } from '../recovery/world.js';
import type { EnvironmentScenario } from './scenario.js';

export const CONFIGURED: Pick<SourceDatabase, 'kind' | 'settings'> = {
  kind: 'postgres',
  settings: () => ({
    url: null,
    user: null,
    password: null,
    database: null,
    start: null,
    slot: null,
    publication: null,
    tables: ['outbox'],
    hasSeveral: false,
    columns: [],
  }),
};

interface SiteOptions {
  readonly source?: RecoverySource;
  readonly database?: Partial<SourceDatabase>;
}

const RELIABLE = { code: 'LETTERS_UNAVAILABLE', failing: (): number => 0 };

/** One database with its log and SQL store. It has the servers of a recovery world, but neither its schedule nor its oracle. */
export class Site extends World {
  /** The numbers of the rows that the handler was given, in order. */
  readonly handled: number[] = [];
  /** Its next process knows no environment, like one of 0.7.0 without the option `defaults`. */
  isEarlierRelease = false;
  hadEarlyGap = false;
  hasStopped = false;
  readonly #name: string;

  constructor(
    override readonly clock: Clock,
    { seed, log, sameName }: EnvironmentScenario,
    readonly number: number,
    trace?: (line: string) => void,
  ) {
    super(
      { seed: seed + number, setup: { ...PLAIN_SETUP, log }, commits: [], faults: [], commands: [] },
      trace,
    );
    this.database.system = number + 1;
    this.#name = sameName ? 'shop' : `shop_${String(number)}`;
  }

  define(process: Process, offsets: OffsetStore, options: SiteOptions = {}): Pipeline {
    const store = this.store.store({ state: true });
    const deadLetters = process.remote(RELIABLE, () => store);
    const database = { ...this.#sourceDatabase(process), ...options.database, store: () => deadLetters };
    const source = options.source ?? new RecoverySource(this, process);
    return definePipeline({
      name: PIPELINE,
      ...(this.isEarlierRelease
        ? { source, deadLetters }
        : { source: Object.assign(source, { [SOURCE_DATABASE]: database }) }),
      offsets,
      onGap: 'repair',
      log: this.loggerOf(process),
      handle: (event: OutboxEvent) => {
        this.say(() => `${process.name} handles row ${String(rowNumberOf(event))}`);
        this.handled.push(rowNumberOf(event));
        return process.wait();
      },
    });
  }

  /** As on MySQL, the server of a binlog has another name after a failover. */
  #sourceDatabase(process: Process): Pick<SourceDatabase, 'kind' | 'settings' | 'identify'> {
    const { database } = this;
    const other = this.#name === 'shop' ? 'former' : 'other';
    return {
      ...CONFIGURED,
      identify: () =>
        process.call(RELIABLE, () => ({
          name: this.#name,
          server: database.identity['server'] ?? String(database.system),
          place: '',
          runningServer: '',
          seed: { identity: database.identity, watermark: '' },
          relate: ({ identity }) =>
            Promise.resolve(identity['system'] === String(database.system) ? 'same' : other),
        })),
    };
  }
}
