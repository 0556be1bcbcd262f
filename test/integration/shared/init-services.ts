import { runSql, type DatabaseKind } from '@strandline/test-kit';
import { expect } from 'vitest';
import { shop, type Shop } from './foreign-outbox.js';
import { InitFolder } from './init-folder.js';
import type { Answered } from './strandline-command.js';

export const OUTBOX_COLUMNS = '(id serial primary key, k varchar(20), payload text)';

export interface InitStep {
  readonly text: string;
  readonly why: string;
  readonly by: string | null;
  readonly as: string | null;
  readonly done: boolean;
}

/** One database with the table `outbox`, for which several services run `strandline init`. */
export class Services implements AsyncDisposable {
  readonly #services: Service[] = [];

  private constructor(
    readonly kind: DatabaseKind,
    readonly db: Shop,
  ) {}

  static async create(kind: DatabaseKind): Promise<Services> {
    const db = await shop(kind);
    await db.run(`create table outbox ${OUTBOX_COLUMNS}`);
    return new Services(kind, db);
  }

  /** The schema or database of the SQL store. */
  get store(): string {
    return this.kind === 'postgres' ? 'strandline' : `strandline_${this.db.name}`;
  }

  /** A service with its own folder, role, pipeline name and offset files. */
  async add({ tables = ['outbox'], admin = this.db.url } = {}): Promise<Service> {
    const suffix = String(this.#services.length);
    const service = new Service(`${this.db.name}_${suffix}`, `${this.db.role.slice(0, 30)}${suffix}`, admin);
    this.#services.push(service);
    await service.init(tables);
    return service;
  }

  insert(ids: readonly number[], table = 'outbox'): Promise<void> {
    return this.db.run(`insert into ${table} values ${ids.map((id) => `(${String(id)}, 'a', '{}')`).join()}`);
  }

  async transaction(statements: readonly string[]): Promise<void> {
    await runSql(this.db.url, 'begin', ...statements, 'commit');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const service of this.#services) await service[Symbol.asyncDispose]();
    for (const { role } of this.#services)
      await this.db.run(
        this.kind === 'postgres' ? `drop owned by ${role} cascade; drop role ${role}` : `drop user ${role}`,
      );
    await this.db[Symbol.asyncDispose]();
  }
}

/** A service with its own pipeline name and role, which `init --apply` sets up as `admin`. */
export class Service extends InitFolder {
  /** The steps that the latest `init` reported. */
  steps: readonly InitStep[] = [];

  constructor(
    readonly name: string,
    readonly role: string,
    readonly admin: string,
  ) {
    super();
  }

  /** Returns the statements that it ran. */
  async init(tables: readonly string[] = ['outbox'], flags: readonly string[] = []): Promise<string[]> {
    const { code, stderr, steps } = await this.apply(tables, flags);
    expect(code, stderr).toBe(0);
    return steps.filter(({ done }) => done).map(({ text }) => text);
  }

  /** Runs `init --apply`, which may fail. */
  async apply(
    tables: readonly string[],
    flags: readonly string[],
  ): Promise<Answered & Pick<Service, 'steps'>> {
    const answer = await this.runInit(
      ...['--url', this.admin, '--role', this.role, '--name', this.name, '--key', 'k'],
      ...tables.flatMap((table) => ['--table', table]),
      ...['--force', '--apply', '--json', ...flags],
    );
    expect(answer.stdout, answer.stderr).not.toBe('');
    this.steps = (JSON.parse(answer.stdout) as Pick<Service, 'steps'>).steps;
    return { ...answer, steps: this.steps };
  }
}
