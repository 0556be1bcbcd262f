import { setTimeout as delay } from 'node:timers/promises';
import { PermanentError } from 'strandline';
import type { InboxDatabase } from '../../shared/inbox-database.js';
import type { Transaction } from './clients.js';
import type { Caught, Failure, Program, Step, Write } from './workloads.js';

const BAD_STATEMENT = 'UPDATE no_such_table SET n = 1';

/** One run of one effect. */
interface Run {
  readonly key: string;
  readonly isFirst: boolean;
  readonly attempt: number;
}

/** Runs the programs of one workload as effects, and notes what they do outside the database. */
export class Interpreter {
  /** The name of each hook, as often as it was called. */
  readonly hooks: string[] = [];
  /** By event, how often its effect has begun. */
  readonly runs: Record<string, number> = {};
  /** The errors that a block has swallowed before it came to its planned ending. */
  readonly surprises: string[] = [];
  /** The application's transactions. */
  readonly holds: Promise<void>[] = [];
  readonly #db: InboxDatabase;

  constructor(db: InboxDatabase) {
    this.#db = db;
  }

  async effect(tx: Transaction, { id, key, steps }: Program, attempt: number): Promise<void> {
    this.runs[id] = (this.runs[id] ?? 0) + 1;
    const run = { key, attempt, isFirst: this.runs[id] === 1 };
    for (const step of steps) await this.#step(tx, step, run, 0);
  }

  async #step(tx: Transaction, step: Step, run: Run, depth: number): Promise<void> {
    if (step.kind === 'caught') await this.#caught(tx, step, run, depth);
    else if (step.kind === 'slow effect') await delay(step.milliseconds);
    else if (step.kind === 'fail') await fail(tx, step.when, run);
    else if (step.kind === 'held') {
      if (run.isFirst) await this.#hold(step.row, step.milliseconds);
    } else if (step.kind === 'hook')
      await tx.onCommit?.(() => {
        this.hooks.push(step.name);
        if (step.throws) throw new Error(`The hook ${step.name} fails as planned.`);
      });
    else await tx.run(this.#sql(step, run.key));
  }

  async #caught(tx: Transaction, block: Caught, run: Run, depth: number): Promise<void> {
    if (block.by === 'server' && this.#db.isPostgres) {
      await tx.run(`DO $$ ${this.#plpgsql(block, run.key)} $$`);
      return;
    }
    let isPlanned = false;
    const work = async (inner: Transaction): Promise<void> => {
      for (const step of block.steps) await this.#step(inner, step, run, depth + 1);
      isPlanned = block.ending !== 'success';
      if (block.ending === 'throw') throw new Error('The block fails as planned.');
      if (block.ending === 'bad statement') await inner.run(BAD_STATEMENT);
    };
    const swallow = (error: unknown): void => {
      if (!isPlanned) this.surprises.push(String(error));
    };
    if (block.by === 'server') {
      await work(tx).catch(swallow);
      return;
    }
    if ((block.by === 'nested' || !tx.hasRawSavepoints) && tx.nested !== null) {
      await tx.nested(work).catch(swallow);
      return;
    }
    const savepoint = `SAVEPOINT block_${String(depth)}`;
    await tx.run(savepoint);
    try {
      await work(tx);
    } catch (error) {
      swallow(error);
      await tx.run(`ROLLBACK TO ${savepoint}`);
    }
    await tx.run(`RELEASE ${savepoint}`);
  }

  #plpgsql({ steps, ending }: Caught, key: string): string {
    const statements = steps.map((step) =>
      step.kind === 'caught' ? this.#plpgsql(step, key) : this.#sql(step, key).replace(/^SELECT/, 'PERFORM'),
    );
    const last = { success: 'NULL', throw: "RAISE 'planned'", 'bad statement': BAD_STATEMENT }[ending];
    return `BEGIN ${[...statements, last].join('; ')}; EXCEPTION WHEN OTHERS THEN NULL; END`;
  }

  #sql(write: Write, key: string): string {
    if (write.kind === 'append')
      return `UPDATE lists SET items = CONCAT(items, '${write.text} ') WHERE k = '${key}'`;
    if (write.kind === 'add')
      return `UPDATE counters SET n = n + ${String(write.amount)} WHERE k = '${write.row}'`;
    const seconds = String(write.milliseconds / 1_000);
    return this.#db.isPostgres ? `SELECT 1 FROM pg_sleep(${seconds})` : `SELECT SLEEP(${seconds})`;
  }

  /** Resolves once the row is locked. */
  async #hold(row: string, milliseconds: number): Promise<void> {
    const { pool } = this.#db.open(1);
    const session = this.#db.wrap(await ('getConnection' in pool ? pool.getConnection() : pool.connect()));
    await session.run('BEGIN');
    await session.run('UPDATE counters SET n = n + 1 WHERE k = ?', [row]);
    const commit = async (): Promise<void> => {
      await delay(milliseconds);
      await session.run('COMMIT');
      session.raw.release();
    };
    this.holds.push(commit());
  }
}

async function fail(tx: Transaction, when: Failure, { isFirst, attempt }: Run): Promise<void> {
  if (when === 'bad statement') await tx.run(BAD_STATEMENT);
  if (when === 'permanently') throw new PermanentError('The effect fails as planned.');
  if (when === 'always' || (when === 'first run' ? isFirst : attempt === 1))
    throw new Error('The effect fails as planned.');
}
