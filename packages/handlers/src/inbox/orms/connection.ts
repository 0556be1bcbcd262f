import { AsyncResource } from 'node:async_hooks';
import type { HandlerContext } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { Library } from './libraries/orm.js';
import {
  DISCONNECTED,
  ignore,
  transactionOver,
  without,
  type Abandonment,
  type Chain,
  type Found,
  type InboxConnection,
  type InboxRecords,
  type Shared,
} from '../common/database.js';
import { InboxEndedError, InboxError, ormCommitError, rolledBackError } from '../common/errors.js';
import { Expiry } from '../common/expiry.js';
import type { OrmAddress } from './address.js';
import type { Confirmations } from './confirmations.js';
import type { OrmDialect, OrmSession } from './dialect.js';
import { recognize, recognizeAll } from './libraries/recognize.js';
import type { OrmTransaction, OrmTransactions } from './transactions.js';
import type { Sql } from '../common/sql.js';
import type { InboxTable, Pruning } from '../common/table.js';

/** Milliseconds for which the statement of an aborted effect may run, before another connection is taken to end it. */
const INTERRUPT_AFTER = 100;
/** Each further interruption waits twice as long, up to this. */
const INTERRUPT_EVERY = 1_000;
/** The most connections that one call ends. Beyond that, the server does not let it. */
const MAX_STALE = 100;
/**
 * A chain may last this many times as long as its first records took, so that beginning and ending it cost little also on a busy
 * process or a distant server. The limits are in milliseconds, because the application's queries may be waiting for its connection.
 */
const CHAIN = { factor: 50, shortest: 100, longest: 500 };
const NO_RECORDS: InboxRecords = { inbox: '', digests: [] };
const ENDING_METHODS = ['commit', 'rollback'] as const;

/** What the connections of one inbox share. */
export interface OrmParts<Tx> {
  readonly library: Library<Tx>;
  readonly transactions: OrmTransactions<Tx>;
  readonly dialect: OrmDialect;
  readonly table: InboxTable;
  /** Null without `detectFailover`. */
  readonly address: OrmAddress | null;
  /** Null if the dialect needs none. */
  readonly confirmations: Confirmations | null;
  /** Logs the warnings that have not been logged yet. */
  readonly warn: (ctx: HandlerContext) => void;
}

interface Open<Tx> extends OrmTransaction<Tx> {
  readonly session: OrmSession;
}

/**
 * The inbox's view of one transaction of an ORM. It has a connection only from `record` to the end of that transaction, and can
 * close it only by asking the server to. In a chain, each event has a view of its own, which inherits the ORM's transaction.
 */
export class OrmConnection<Tx> implements InboxConnection<Tx> {
  readonly pooled = null;
  server: string | null = null;
  readonly #parts: OrmParts<Tx>;
  #open: Open<Tx> | null = null;
  #recording: Promise<unknown> = Promise.resolve();
  #effect: Promise<unknown> = Promise.resolve();
  #inserted = NO_RECORDS;
  /** It has inherited `#open`, and `record` has not been called. That transaction is empty, or has records that it must not keep. */
  #inherited: 'empty' | 'recorded' | null = null;
  /** After this time, a commit ends the chain. */
  #expiresAt: number | undefined;
  /** The operations of the effect that have not ended. Infinity if it has no fence, which would tell. */
  #operations = 0;
  /** Set while the effect may use the transaction. It undoes what `run` has done to that. */
  #reclaim: (() => void) | null = null;
  /** The method of the transaction with which the effect has ended it. */
  #endedBy: (typeof ENDING_METHODS)[number] | null = null;
  #isAbandoned = false;

  constructor(parts: OrmParts<Tx>) {
    this.#parts = parts;
  }

  get needsRestore(): boolean {
    return this.#inherited !== null;
  }

  record(records: InboxRecords, also: InboxRecords | undefined, ctx: HandlerContext): Promise<Found> {
    const recording = this.#record(records, also, ctx);
    this.#recording = recording;
    return recording;
  }

  async #record(records: InboxRecords, also: InboxRecords | undefined, ctx: HandlerContext): Promise<Found> {
    const { address, warn } = this.#parts;
    warn(ctx);
    for (let ended = 0; ; ended += 1) {
      const { session } = this.#inherited === null ? await this.#begin() : this.#continue();
      if (this.#isAbandoned) throw rolledBackError();
      const startedAt = performance.now();
      const found = await session.record(records, also);
      const lease = CHAIN.factor * (performance.now() - startedAt);
      this.#expiresAt ??= startedAt + Math.min(Math.max(lease, CHAIN.shortest), CHAIN.longest);
      if (ended === MAX_STALE || (await address?.isStale(ctx, session)) !== true) {
        this.server = session.server;
        this.#inserted = { inbox: records.inbox, digests: without(records.digests, found.existing) };
        return found;
      }
      await this.#disconnect();
    }
  }

  async #begin(): Promise<Open<Tx>> {
    const { transactions, dialect, table } = this.#parts;
    const transaction = await transactions.begin();
    return (this.#open = Object.assign(transaction, { session: dialect.session(transaction, table.name) }));
  }

  /** The ORM's callback has the async context of the chain's first event, with its trace. */
  #continue(): Open<Tx> {
    this.#inherited = null;
    return (this.#open = { ...this.#current, scope: new AsyncResource('StrandlineInbox') });
  }

  run(effect: (tx: Tx) => unknown): unknown {
    const { tx, scope, session } = this.#current;
    const { fence, endsOnCall } = this.#parts.library;
    this.#reclaim = endsOnCall === true ? this.#intercept(tx as object, session) : ignore;
    const check = (): void => {
      if (this.#reclaim === null) throw transactionOver();
    };
    const track = (operation: Promise<unknown>): Promise<unknown> => {
      this.#operations += 1;
      return operation.finally(() => (this.#operations -= 1));
    };
    const view = fence?.(tx, { check, track }) ?? null;
    if (view === null) this.#operations = Infinity;
    // Some libraries start a statement only when its `then` is called, and look for the current transaction at that moment.
    this.#effect = scope.runInAsyncScope(async () => await effect(view ?? tx));
    return this.#effect;
  }

  async share(longest: number): Promise<Shared> {
    const { session, tx } = this.#current;
    const known = recognizeAll(tx).find(({ orm }) => orm.share !== undefined);
    return { limit: await session.limit?.(longest), around: known?.orm.share?.(known.tx) };
  }

  get hasEnded(): boolean {
    return this.#endedBy === 'commit';
  }

  async unrecord(records: InboxRecords): Promise<void> {
    await this.#current.session.unrecord(records);
    this.#inserted = { ...this.#inserted, digests: without(this.#inserted.digests, records.digests) };
  }

  /**
   * These methods would commit half an effect, or return the connection to the application with the inbox's settings. Sequelize
   * calls `rollback` by itself after a deadlock. So the connection is ended first.
   *
   * @returns the function that restores them
   */
  #intercept(tx: object, session: OrmSession): () => void {
    const methods = tx as Record<(typeof ENDING_METHODS)[number], (...args: unknown[]) => unknown>;
    const originals = { commit: methods.commit, rollback: methods.rollback };
    for (const name of ENDING_METHODS) {
      methods[name] = async (...args) => {
        this.#endedBy ??= name;
        await session.disconnect();
        return originals[name].apply(tx, args);
      };
    }
    return () => void Object.assign(methods, originals);
  }

  async commit(): Promise<void> {
    const { session, end } = this.#current;
    this.#takeBack();
    if (this.#endedBy !== null) throw this.#endedBy === 'commit' ? new InboxEndedError() : rolledBackError();
    await session.beforeCommit();
    this.#open = null;
    await session.beforeEnd?.('commit');
    await end('commit').catch((error: unknown) => {
      throw session.commitFailure(error);
    });
  }

  chain(): Chain<Tx> | null {
    const { dialect, transactions } = this.#parts;
    if (this.#open?.session.mayChain !== true) return null;
    if (this.#operations > 0 || this.#inserted.digests.length === 0) return null;
    // If the inbox has to wait for the pool, so does the application.
    if (performance.now() > (this.#expiresAt ?? 0) || transactions.waitingFor(CHAIN.shortest) > 0)
      return null;
    return { takesRecords: dialect.chainsRecords, commit: (next, ctx) => this.#chain(next, ctx) };
  }

  async #chain(next: InboxRecords | null, ctx: HandlerContext): Promise<OrmConnection<Tx> | null> {
    const open = this.#current;
    this.#takeBack();
    const session = await open.session.chain(next);
    let successor: OrmConnection<Tx> | null = null;
    if (session instanceof Error) await this.#confirmDespite(session, ctx);
    else {
      successor = new OrmConnection(this.#parts);
      successor.#open = { ...open, session };
      successor.#expiresAt = this.#expiresAt;
      successor.#inherited = next === null ? 'empty' : 'recorded';
      this.#open = null;
    }
    // No statement can have come between the check and this commit, so it needs no confirmation.
    this.#inserted = NO_RECORDS;
    return successor;
  }

  /** An error does not say which statement of a text has failed. It was the commit if this transaction's record is missing. */
  async #confirmDespite(refusal: Error, ctx: HandlerContext): Promise<void> {
    await this.restore();
    await this.confirm(ctx).catch((error: unknown) => {
      throw error instanceof InboxError && error.code === 'INBOX_ROLLED_BACK'
        ? refusal
        : ormCommitError(error);
    });
  }

  async confirm(ctx: HandlerContext): Promise<void> {
    const { confirmations } = this.#parts;
    const sample = { ...this.#inserted, digests: this.#inserted.digests.slice(0, 1) };
    if (sample.digests.length === 0 || confirmations === null) return;
    if (await confirmations.isCommitted(sample.inbox, sample.digests[0] ?? '')) return;
    // That answer may be from a replica or a former primary. Inserting the record again settles it.
    try {
      if ((await this.record(sample, undefined, ctx)).existing.length === 0) throw rolledBackError();
    } finally {
      await this.restore();
    }
  }

  async rollback(): Promise<boolean> {
    this.#takeBack();
    if (this.#endedBy !== null) return this.#endedBy === 'commit';
    return (await this.#open?.session.beforeRollback()) ?? false;
  }

  async isReadOnly(): Promise<boolean> {
    return (await this.#open?.session.isReadOnly()) ?? false;
  }

  /** Lets the ORM roll back, if its transaction is still open. The empty one at the end of a chain is no failure, and commits. */
  async restore(): Promise<void> {
    const isEmpty = this.#inherited === 'empty';
    this.#inherited = null;
    if (isEmpty) return this.commit();
    const open = this.#open;
    this.#open = null;
    if (open === null) return;
    await open.session.beforeEnd?.('rollback');
    const seals = recognizeAll(open.tx).map(({ orm, tx }) => orm.seal?.(tx));
    try {
      await open.end('rollback');
    } finally {
      for (const unseal of seals) unseal?.();
    }
  }

  prune(pruning: Pruning): Promise<number> {
    const { transactions, table } = this.#parts;
    return transactions.within((sql) => new Expiry(table.dialect, sql, table.name, pruning).prune(pruning));
  }

  release(): void {
    // The ORM has released the connection at the end of its transaction.
  }

  destroy(): void {
    void this.#disconnect();
  }

  /**
   * After the ORM's ROLLBACK, the next statement of a running effect could commit by itself, or land in another event's
   * transaction. `Library.atTimeout` says what prevents that. The inbox cannot wait for an effect that may be waiting for the pool.
   */
  abandon(): Abandonment {
    this.#isAbandoned = true;
    this.#inherited = null;
    if (this.#open === null) {
      void this.#recording.catch(ignore).then(() => this.#rollBack());
      return DISCONNECTED;
    }
    if (this.#reclaim === null)
      return { ended: this.#stopRecording(this.#open.session), awaitsEffect: false };
    const { library, transactions } = this.#parts;
    const how = library.atTimeout ?? (transactions.waiting > 0 ? 'disconnect' : 'wait');
    return { ended: this.#stopEffect(this.#open.session, how), awaitsEffect: how === 'wait' };
  }

  /** The insert may be waiting for another process. On Postgres it cannot be interrupted, because only its result names the backend. */
  async #stopRecording(session: OrmSession): Promise<void> {
    const stopInterrupting = this.#interruptSoon(session, 'statement');
    await this.#recording.catch(ignore);
    await stopInterrupting();
    await this.#rollBack();
  }

  /** Resolves as `Abandonment.ended`. */
  async #stopEffect(session: OrmSession, how: 'release' | 'disconnect' | 'wait'): Promise<void> {
    const stopInterrupting = this.#interruptSoon(session, how === 'disconnect' ? 'connection' : 'statement');
    const { library } = this.#parts;
    const keepsCallback =
      library.atTimeout === undefined && recognize(this.#current.tx)?.orm.keepsCallback === true;
    if (how === 'disconnect') await (keepsCallback ? session.disconnect() : this.#disconnect());
    else {
      this.#takeBack();
      // An interruption that comes late may fail the rollback itself.
      await session
        .disarm()
        .catch(() => session.disarm())
        .catch((error: unknown) => {
          if (library.isBehindSavepoint?.(error) === true)
            this.#parts.transactions.within((sql) => session.interrupt(sql, 'connection')).catch(ignore);
        });
    }
    // A statement that the effect has begun since then would hold up the rollback.
    if (how === 'release') return this.#rollBack(stopInterrupting);
    await stopInterrupting();
    const rollBack = (): Promise<void> => this.#rollBack();
    void (how === 'wait' || keepsCallback ? this.#effect.then(rollBack, rollBack) : rollBack());
  }

  /**
   * Takes another connection to end a statement that keeps running. It does so again and again, because the attempt can fail, and the
   * effect may have sent further statements ahead of the rollback.
   * @returns a function that resolves once no interruption can come any more, and hit the connection's next user
   */
  #interruptSoon(session: OrmSession, what: 'statement' | 'connection'): () => Promise<void> {
    const stop = new AbortController();
    let interruption = Promise.resolve();
    const interrupt = (sql: Sql): Promise<void> =>
      stop.signal.aborted ? Promise.resolve() : (interruption = session.interrupt(sql, what));
    const repeat = async (delay: number): Promise<void> => {
      await pause(delay, stop.signal);
      if (stop.signal.aborted) return;
      await this.#parts.transactions.within(interrupt).catch(ignore);
      void repeat(Math.min(2 * delay, INTERRUPT_EVERY));
    };
    void repeat(INTERRUPT_AFTER);
    return () => {
      stop.abort();
      return interruption.catch(ignore);
    };
  }

  get #current(): Open<Tx> {
    if (this.#open === null) throw rolledBackError();
    return this.#open;
  }

  #takeBack(): void {
    this.#reclaim?.();
    this.#reclaim = null;
  }

  async #rollBack(beforeRelease?: () => Promise<void>): Promise<void> {
    const [{ status }] = await Promise.allSettled([this.rollback()]);
    await beforeRelease?.();
    await (status === 'fulfilled' ? this.restore() : this.#disconnect());
  }

  async #disconnect(): Promise<void> {
    await this.#open?.session.disconnect();
    this.#takeBack();
    await this.restore();
  }
}
