import {
  SOURCE_DATABASE,
  SOURCE_SERVER,
  type DeadLetterStore,
  type IdentifiedDatabase,
  type OutboxReader,
  type Source,
  type SourceDatabase,
  type SourceSettings,
} from '@strandline/core';
import type { Clock } from '../clock.js';
import type { Taken } from '../recovery/database.js';
import { TABLE } from '../recovery/events.js';
import type { Link, Process } from '../recovery/process.js';
import { PLAIN_SETUP } from '../recovery/scenario.js';
import { RecoverySource } from '../recovery/source.js';
import { World } from '../recovery/world.js';
import type { EnvironmentWorld } from './world.js';

export const RELIABLE: Link = { code: 'SIMULATED_UNAVAILABLE', failing: () => 0 };

const SETTINGS: SourceSettings = {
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
};

/** One database with its log and SQL store. It has the servers of a recovery world, but neither its schedule nor its oracle. */
export class Site extends World {
  override readonly clock: Clock;
  readonly number: number;
  /** A truncation has removed the rows below this number. */
  truncatedBelow = 0;
  #boots = 0;

  /** @param from the site whose disk it copies. Without one it is an empty database in a new cluster. */
  constructor({ scenario: { seed, log }, clock, trace, sites }: EnvironmentWorld, from?: Site) {
    const number = sites.length + 1;
    super(
      { seed: seed + number, setup: { ...PLAIN_SETUP, log }, commits: [], faults: [], commands: [] },
      trace,
    );
    [this.clock, this.number] = [clock, number];
    sites.push(this);
    this.database.system = number;
    this.database.names = {
      database: 'shop',
      table: TABLE,
      host: '0',
      ...(log === 'slot' && { slot: 'slot' }),
    };
    if (from === undefined) return;
    this.database.copy(from.database);
    this.rows.push(...from.rows);
    this.truncatedBelow = from.truncatedBelow;
    from.store.backUp(this.store)();
  }

  get address(): string {
    return `db${String(this.number)}`;
  }

  /** The new log begins where every first one does, so that its events get the positions of former ones. */
  restoreDump(): this {
    const { database } = this;
    database.system = 0;
    database.move();
    database.system = this.number;
    return this;
  }

  /** A restart of the server, which breaks its connections. */
  restart(): void {
    this.#boots += 1;
    this.database.purge(0);
  }

  failOver(): this {
    this.#boots += 1;
    this.database.promote(this.database.standby());
    return this;
  }

  rename(names: Partial<Record<'database' | 'host', string>>): this {
    this.database.names = { ...this.database.names, ...names };
    return this;
  }

  write(key: string, begun?: Taken): void {
    this.rows.push(...this.database.commit([{ key, fate: 'ok' }], this.clock.wall, begun));
    this.say(() => `${this.address} commits row ${String(this.rows.length - 1)}, key ${key}`);
  }

  /** Its SQL store, with the name and the server that tell it from another. */
  sqlStore(): DeadLetterStore {
    const { checkpoints, ...store } = this.store.store({ state: true });
    const server = async (): Promise<string> => `${this.address} ${(await checkpoints?.server?.()) ?? ''}`;
    return {
      ...store,
      name: this.address,
      ...(checkpoints && { checkpoints: { ...checkpoints, server } }),
      pipelineRows: (names, { remove }) => {
        if (remove) for (const name of names) this.store.remove(name);
        return Promise.resolve([{ table: 'all', rows: 1 }]);
      },
    };
  }

  /** A source as `postgres()` and `mysql()` make it, for a process that reaches this site through the address. */
  source(process: Process, address: string, own: DeadLetterStore): Source {
    const source = new RecoverySource(this, process);
    const [open, outbox] = [source.open.bind(source), source.outbox.bind(source)];
    const running = async (): Promise<string> => (await identify()).runningServer;
    const identify = (): Promise<IdentifiedDatabase> => process.call(RELIABLE, () => this.#identify());
    const dates = (ids: readonly string[]): Promise<Map<string, number>> =>
      process.call(RELIABLE, () => {
        const rows = ids.flatMap((id) => this.database.contents.table.get(id) ?? []);
        return new Map(rows.map(({ id, time }) => [id, time]));
      });
    const database: Omit<SourceDatabase, 'at' | 'throwaway'> = {
      kind: 'postgres',
      address,
      identify,
      settings: () => ({ ...SETTINGS, database: this.database.identity['database'] ?? null }),
      storeSchema: () => 'strandline',
      store: (place) => (place === 'own' ? own : ({ close: () => Promise.resolve() } as DeadLetterStore)),
    };
    source.open = (request) =>
      open({
        ...request,
        claim: (seed, server) => request.claim(seed, { ...server, ...{ [SOURCE_SERVER]: running } }),
      });
    source.outbox = async (): Promise<OutboxReader> => {
      const reader = await outbox();
      return new Proxy(reader, {
        get: (_, name): unknown => (name === 'dates' ? dates : Reflect.get(reader, name)),
      });
    };
    const resources: Source['resources'] = ({ pipeline }) => {
      const remove = (): Promise<'removed'> =>
        process.call(RELIABLE, () => {
          this.database.contents.slots.delete(pipeline);
          return 'removed' as const;
        });
      return Promise.resolve({ resources: [{ name: 'slot', remove }], isSameLog: () => false });
    };
    return Object.assign(source, { [SOURCE_DATABASE]: database, resources });
  }

  /** As on MariaDB, a server in another container has another `host`, and only its log shows that it is the same. */
  #identify(): IdentifiedDatabase {
    const { identity } = this.database;
    const { database: name = '', system = '', host = '', server = system } = identity;
    const runningServer = `${this.address}.${String(this.#boots)}`;
    return {
      name,
      server,
      runningServer,
      place: `${runningServer} ${name}`,
      seed: { identity, watermark: '' },
      relate: ({ identity: saved }) => {
        if (saved['database'] !== name) return Promise.resolve('other');
        return Promise.resolve(saved['system'] === system && saved['host'] === host ? 'same' : 'former');
      },
    };
  }
}
