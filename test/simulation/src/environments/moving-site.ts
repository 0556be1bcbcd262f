import {
  PermanentError,
  SOURCE_DATABASE,
  type IdentifiedDatabase,
  type OffsetStore,
  type OutboxEvent,
  type SourceIdentity,
} from '@strandline/core';
import { definePipeline, type Pipeline } from '@strandline/pipeline';
import { rowNumberOf } from '../recovery/events.js';
import { PIPELINE } from '../recovery/oracle.js';
import type { Process } from '../recovery/process.js';
import { PLAIN_SETUP } from '../recovery/scenario.js';
import { RecoverySource } from '../recovery/source.js';
import { World } from '../recovery/world.js';
import { CONFIGURED } from './site.js';

const RELIABLE = { code: 'LETTERS_UNAVAILABLE', failing: (): number => 0 };

/** A database that changes its place. Like `Site`, it has the servers of a recovery world, but neither its schedule nor its oracle. */
export class MovingSite extends World {
  /** The numbers of the rows that the handler has applied, in order. They are in the database, and go back with its SQL store. */
  applied: number[] = [];
  /** The same, whatever has become of the database. */
  readonly handled: number[] = [];
  /** The handler fails for the key `parked`. */
  isBroken = true;
  /** The number of the container that has the volume. */
  host = 0;
  readonly #first: World['database']['contents'];

  constructor({ seed, log }: { seed: number; log: 'slot' | 'binlog' }, trace?: (line: string) => void) {
    super({ seed, setup: { ...PLAIN_SETUP, log }, commits: [], faults: [], commands: [] }, trace);
    this.#first = this.database.standby();
    // As on MariaDB, the server has another name in another container, and yet continues the log.
    const { database } = this;
    const inLog = (): SourceIdentity =>
      Reflect.get(Reflect.getPrototypeOf(database) ?? {}, 'identity', database) as SourceIdentity;
    Object.defineProperty(database, 'identity', { get: () => ({ ...inLog(), host: String(this.host) }) });
  }

  /** The new log begins where the first one did, so that its events get the positions of the former ones. */
  restoreDump(): void {
    const { database } = this;
    database.move();
    database.contents.lastCommit = this.#first.lastCommit;
    database.contents.purged = this.#first.purged;
  }

  define(process: Process, offsets: OffsetStore): Pipeline {
    const store = this.store.store({ state: true });
    const deadLetters = process.remote(RELIABLE, () => store);
    const identify = (): Promise<IdentifiedDatabase> => process.call(RELIABLE, () => this.#identify());
    const database = { ...CONFIGURED, identify, store: () => deadLetters };
    return definePipeline({
      name: PIPELINE,
      source: Object.assign(new RecoverySource(this, process), { [SOURCE_DATABASE]: database }),
      offsets,
      log: this.loggerOf(process),
      handle: (event: OutboxEvent) => {
        if (event.key === 'parked' && this.isBroken) throw new PermanentError('not yet');
        this.say(() => `${process.name} handles row ${String(rowNumberOf(event))}`);
        for (const list of [this.applied, this.handled]) list.push(rowNumberOf(event));
        return process.wait();
      },
    });
  }

  #identify(): IdentifiedDatabase {
    const placeOf = ({ system = '', host = '' }: SourceIdentity): string => `${system} ${host}`;
    const server = placeOf(this.database.identity);
    return {
      name: 'shop',
      server,
      place: '',
      runningServer: '',
      seed: { identity: this.database.identity, watermark: '' },
      relate: ({ identity }) => Promise.resolve(placeOf(identity) === server ? 'same' : 'former'),
    };
  }
}
