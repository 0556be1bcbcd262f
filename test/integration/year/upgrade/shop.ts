import { existsSync, rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { openSession, waitUntil, type TestRedis } from '@strandline/test-kit';
import { expect } from 'vitest';
import type { Release, Releases } from '../../shared/releases.js';
import { CONFIG, type StrandlineCommand } from '../../shared/strandline-command.js';
import type { DatabaseHost } from '../servers/database-host.js';
import { migrate } from '../team/application.js';
import { PATIENCE } from '../team/processes.js';
import { Repository } from '../team/repository.js';
import { configText, type Options } from './config.js';

export const [PARKED, HELD, FREE] = ['101', '102', '103'];
const KEYS = [PARKED, HELD, FREE, '104'];

/** Milliseconds between two events. */
const PACE = 100;

interface Effect {
  readonly release: string;
  readonly key: string;
  readonly serial: number;
}

export interface Answer {
  readonly code: number | null;
  /** Both outputs, without the log, and on one line. */
  readonly text: string;
}

/** An application that writes events, and its pipeline, whose config is installed with both releases. */
export class Shop implements AsyncDisposable {
  /** Also that of the pipeline and its role. */
  readonly name: string;
  /** Has the application's tables. */
  host: DatabaseHost;
  /** Replace those of every command and process. */
  readonly variables: Record<string, string> = {};
  readonly #redis: TestRedis;
  readonly #projects = { '0.7.0': new Repository(), current: new Repository() };
  /** The key of each committed event, by its serial. */
  readonly #written: string[] = [];
  #writing: { readonly stop: AbortController; readonly ended: Promise<void> } | null = null;

  constructor(name: string, host: DatabaseHost, redis: TestRedis) {
    this.name = name;
    this.host = host;
    this.#redis = redis;
  }

  async install(releases: Releases, before: Options, after: Options = before): Promise<void> {
    for (const release of ['0.7.0', 'current'] as const) {
      this.#projects[release].install(await releases.modules(release));
      this.configure(release, release === 'current' ? after : before);
    }
  }

  configure(release: Release, options: Options): void {
    this.#projects[release].write(CONFIG, configText(this.host.kind, options));
  }

  async createDatabase(): Promise<void> {
    await this.host.createDatabase(this.name);
    await migrate(this.host.kind, this.host.appUrl(this.name));
  }

  roleUrl(host = this.host): string {
    return Object.assign(new URL(host.adminUrl(this.name)), { username: this.name, password: 'secret' }).href;
  }

  async ask(release: Release, args: string): Promise<Answer> {
    const command = this.#spawn(release, args);
    const code = await command.exitCode();
    return { code, text: `${command.stdout}${command.message}`.replaceAll(/\s+/g, ' ') };
  }

  /** Like `ask`, for a command that must succeed. */
  async command(release: Release, args: string): Promise<string> {
    const { code, text } = await this.ask(release, args);
    if (code !== 0) throw new Error(`${args} of ${release} exited with ${String(code)}: ${text}`);
    return text;
  }

  /** The arguments of a set-up by the administrator. */
  get setup(): string {
    return `setup --url ${this.host.adminUrl(this.name)}`;
  }

  /** Resolves when the process delivers or stands by. */
  async start(release: Release): Promise<StrandlineCommand> {
    const process = this.#spawn(release, 'run');
    await process.says('"msg":"ready: ');
    return process;
  }

  /** The message of a start that must fail. */
  async refusal(): Promise<string> {
    const process = this.#spawn('current', 'run');
    const isReady = (): boolean => process.stderr.includes('"msg":"ready: ');
    await waitUntil('the start has ended', () => isReady() || process.child.exitCode !== null, PATIENCE);
    if (isReady()) throw new Error(`The start was not refused:\n${process.stderr}`);
    await process.exitCode();
    return process.message.replaceAll(/\s+/g, ' ');
  }

  /** The application writes events for all keys in turn, until `stopWriting`. */
  startWriting(): void {
    const stop = new AbortController();
    const write = async (): Promise<void> => {
      await using session = await openSession(this.host.appUrl(this.name));
      while (!stop.signal.aborted) {
        const serial = this.#written.length;
        const key = KEYS[serial % KEYS.length] ?? '';
        await session.query(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
          values ('Order', ${key}, 'OrderPaid', '{"serial": ${String(serial)}}')`);
        this.#written.push(key);
        await delay(PACE);
      }
    };
    this.#writing = { stop, ended: write() };
  }

  async stopWriting(): Promise<void> {
    const writing = this.#writing;
    this.#writing = null;
    writing?.stop.abort();
    await writing?.ended;
  }

  /** Resolves when each key has two more events. */
  async written(): Promise<void> {
    const count = this.#written.length + 2 * KEYS.length;
    await waitUntil('the events are written', () => this.#written.length >= count, PATIENCE);
  }

  /** Resolves when this release has applied an event that is yet to be written. */
  async delivers(release: Release): Promise<void> {
    const next = this.#written.length;
    const isNew = (one: Effect): boolean => one.release === release && one.key === FREE && one.serial >= next;
    await waitUntil(`${release} delivers`, async () => (await this.effects()).some(isNew), PATIENCE);
  }

  /** Resolves when the handler has failed for the key `PARKED`. */
  async addBug(): Promise<void> {
    this.#projects.current.write('bug', PARKED);
    await waitUntil('the bug is met', () => existsSync(`${this.#bug}.met`), PATIENCE);
  }

  fixBug(): void {
    rmSync(this.#bug);
  }

  /** In the order of their transactions. */
  async effects(): Promise<Effect[]> {
    return (await this.host.sql(this.name, 'select * from effects order by id')).map((row) => ({
      release: String(row['pipeline']),
      key: String(row['event_key']),
      serial: Number(row['event_serial']),
    }));
  }

  /** The oracle: every event has had its effect once, in the order of its key. */
  async expectEachOnce(): Promise<void> {
    await this.stopWriting();
    const last = this.#written.map((_, serial) => serial).slice(-KEYS.length);
    const hasEnded = async (): Promise<boolean> => {
      const serials = new Set((await this.effects()).map(({ serial }) => serial));
      return last.every((serial) => serials.has(serial));
    };
    await waitUntil('the last event of each key has had its effect', hasEnded, PATIENCE);
    const effects = await this.effects();
    for (const key of KEYS)
      expect(effects.filter((one) => one.key === key).map(({ serial }) => serial)).toEqual(
        this.#written.flatMap((its, serial) => (its === key ? [serial] : [])),
      );
  }

  async inboxRecords(): Promise<string[]> {
    return (await this.host.sql(this.name, 'select * from strandline_inbox')).map((row) =>
      JSON.stringify(row),
    );
  }

  /** The stored names of the offsets, and on Postgres the slots. */
  async names(): Promise<string[]> {
    const query = `select slot_name from pg_replication_slots where database = '${this.name}' and not temporary`;
    const slots = this.host.kind === 'postgres' ? await this.host.sql(undefined, query) : [];
    const offsets = (await this.#redis.keys()).filter((key) => key.endsWith(':offset'));
    return [...offsets, ...slots.map((row) => String(row['slot_name']))];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stopWriting().catch(() => undefined);
    for (const project of Object.values(this.#projects)) await project[Symbol.asyncDispose]();
  }

  get #bug(): string {
    return this.#projects.current.file('bug');
  }

  #spawn(release: Release, args: string): StrandlineCommand {
    return this.#projects[release].shell(`exec strandline ${args}`, {
      NAME: this.name,
      RELEASE: release,
      BUG: this.#bug,
      APP_URL: this.host.appUrl(this.name),
      STRANDLINE_DATABASE_URL: this.roleUrl(),
      REDIS_URL: this.#redis.url,
      KEY_PREFIX: this.#redis.key('shop'),
      ...this.variables,
    });
  }
}

export async function stop(
  process: StrandlineCommand,
  signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM',
): Promise<void> {
  process.child.kill(signal);
  expect(await process.exitCode()).toBe(signal === 'SIGTERM' ? 0 : null);
}
