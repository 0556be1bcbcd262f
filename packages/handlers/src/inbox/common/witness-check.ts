import { randomInt } from 'node:crypto';
import { crc32 } from 'node:zlib';
import {
  callRecordOf,
  CLOCK_TOLERANCE,
  type DueWitnesses,
  type HandlerContext,
  type OutboxEvent,
  type Witness,
} from '@strandline/core';
import { isCalledByUser } from '@strandline/core/mistakes';
import type { Database, Found } from './database.js';
import { effectsLostError } from './errors.js';
import { Expiry, idName } from './expiry.js';
import type { EventDigests } from './origins.js';
import type { Sql } from './sql.js';

/*
 * The inbox's side of the witnesses, which `witnesses.ts` of the core describes.
 *
 * A pipeline can have several inboxes, and an address can change, so the records of each inbox have a random id in their table. Its
 * row has a fixed key, so that two threads cannot store different ones:
 *
 *     inbox     event   recorded_at
 *     NAME:id   zeros   the id, as milliseconds since 1970
 *
 * A backup can be older than that row. A table without one therefore takes the id of the witnesses that have its names. An operator
 * who accepts a loss gives the table a new id, so that those witnesses no longer concern it.
 */

const ZEROS = '0'.repeat(64);
const IDS = 2 ** 40;
/** An event that is this share of `keep` behind the offset may be behind the mark of expiry, at which a replay must begin. */
const LATE = 0.8;
/** On MySQL a replay begins at a whole second. */
const SECOND = 1_000;
/** The most skipped events of a batch that become witnesses. */
const MAX_FOUND = 64;

interface Identity extends Pick<Witness, 'inbox' | 'home'> {
  /** The witnesses up to this time are known to have expired. */
  expiredUntil: number;
  /** Milliseconds by which the database's clock is ahead of this process's, at least. Unknown in a replay. */
  readonly clock?: number;
}

/** What one transaction requires. */
export interface Requirement {
  /** The value of the column `inbox`. */
  readonly name: string;
  readonly identity: Identity;
  readonly due: DueWitnesses;
  readonly digests: readonly string[];
  readonly at: number;
  /**
   * As in `InboxRecords`. An origin record that is older than its event would make a redelivery pass for a new event, and one from the
   * future would do the reverse. So it gets the earlier of the database's and this process's time, but none before its event.
   */
  readonly lead: number;
}

/** A transaction's events, and what it has found of them. */
export interface Outcome extends Found {
  readonly events: readonly OutboxEvent[];
  readonly digests: readonly EventDigests[];
  readonly fresh: readonly OutboxEvent[];
  /** Only these can be witnesses. The others are ignored, or a shared transaction has deleted their records. */
  readonly withEffects: ReadonlySet<OutboxEvent>;
}

export class WitnessCheck {
  readonly #database: Database<unknown>;
  readonly #keep: number;
  /** By the value of the column `inbox`. */
  readonly #identities = new Map<string, Identity>();
  readonly #reading = new Map<string, Promise<void>>();
  /** A replay saves no witnesses, and must not give a table an id, which would accept a loss. */
  readonly #inReplays = new Map<string, Identity>();

  /** @param keep milliseconds */
  constructor(database: Database<unknown>, keep: number) {
    this.#database = database;
    this.#keep = keep;
  }

  /** Null if `required` can be called. Otherwise a function that reads the id, which concurrent calls share. */
  missingFor(name: string, ctx: HandlerContext): (() => Promise<void>) | null {
    const witnesses = callRecordOf(ctx)?.witnesses;
    if (witnesses === undefined || this.#identityOf(name, ctx) !== undefined) return null;
    const read = (): Promise<void> =>
      this.#identify(
        name,
        witnesses.due([]).witnesses.filter(({ isInherited }) => isInherited),
      ).finally(() => this.#reading.delete(name));
    return () => this.#reading.getOrInsertComputed(name, read);
  }

  /** Null if the pipeline keeps no witnesses. Call it just before the transaction begins. */
  required(name: string, events: readonly OutboxEvent[], ctx: HandlerContext): Requirement | null {
    const identity = this.#identityOf(name, ctx);
    const all = callRecordOf(ctx)?.witnesses?.due(events);
    if (identity === undefined || all === undefined) return null;
    const witnesses = all.witnesses.filter(({ inbox }) => inbox === identity.inbox);
    const digests = new Set(
      witnesses.flatMap(({ digest, at }) => (at > identity.expiredUntil ? digest : [])),
    );
    const at = Date.now();
    const newest = events.reduce(
      (time, { transaction }) => Math.max(time, Date.parse(transaction.commitTime)),
      0,
    );
    const { clock = NaN } = identity;
    const shift = Math.max(newest - at, Math.min(0, clock)) - clock;
    const lead = Math.abs(shift) > CLOCK_TOLERANCE / 2 ? shift : 0;
    return { name, identity, lead, due: { key: all.key, witnesses }, digests: [...digests].sort(), at };
  }

  /** Tells the pipeline of a transaction that has committed. */
  committed({ identity, due, at }: Requirement, outcome: Outcome, ctx: HandlerContext): void {
    const { events, digests, fresh, withEffects, existing, related } = outcome;
    const { inbox, home } = identity;
    const since = Math.min(
      fresh.reduce((oldest, event) => Math.min(oldest, committedAt(event)), at),
      ...due.witnesses.map((one) => one.since),
    );
    const add = (kind: Witness['kind'], digest: string, time: number): void => {
      const witness = { inbox, home, digest, at: time, since: Math.min(since, time), kind };
      callRecordOf(ctx)?.witnesses?.add(witness, due);
    };
    const first = fresh.find((event) => withEffects.has(event));
    if (first === undefined) {
      // The effects may be from just before a crash, so that no saved witness stands for them.
      for (const [index, event] of [...events.entries()]
        .filter(([, one]) => withEffects.has(one))
        .slice(-MAX_FOUND)) {
        const id = digests[index]?.id ?? '';
        const recordedAt = related.find(({ digest }) => digest === id)?.recordedAt;
        add('found', id, Math.floor(Math.min(at, committedAt(event), recordedAt ?? at)));
      }
      return;
    }
    const { id = '', origin = null } = digests[events.indexOf(first)] ?? {};
    // A replay can give an event another origin, so the id is better, unless an earlier event has had it.
    const digest = existing.includes(id) ? (origin ?? id) : id;
    add('applied', digest, at);
    if (committedAt(first) < Date.parse(ctx.settledBefore ?? '') - Math.max(0, LATE * this.#keep - SECOND))
      add('late', digest, at);
  }

  /**
   * Resolves if the transaction can begin again, because the witnesses that it lacked have expired, or their loss was accepted.
   * @throws `INBOX_EFFECTS_LOST`
   */
  async explain(
    { name, identity, due }: Requirement,
    lacking: readonly string[],
    ctx: HandlerContext,
  ): Promise<void> {
    if (identity !== this.#inReplays.get(name)) await this.#identify(name, [identity]);
    const current = this.#identityOf(name, ctx);
    if (current?.inbox !== identity.inbox) return;
    const { dialect, name: table } = await this.#database.table();
    const expiry = new Expiry(dialect, this.#sql, table, { inbox: name, keep: this.#keep });
    const expiredUntil = (await expiry.expiredUntil()) ?? 0;
    current.expiredUntil = Math.max(current.expiredUntil, expiredUntil);
    const lost = due.witnesses.filter(({ digest, at }) => lacking.includes(digest) && at > expiredUntil);
    if (lost.length === 0) return;
    const newest = Math.max(...lost.map(({ at }) => at));
    // Older events may have gone to a handler that was no inbox. Records from before the first witness show that they did not.
    const since = Math.min(...due.witnesses.map((one) => one.since), (await expiry.oldest()) ?? newest);
    const isReplayable = !lost.some(({ kind }) => kind === 'late') && !(await isCalledByUser(ctx));
    const afterExpiry = expiredUntil + Math.min(SECOND - (expiredUntil % SECOND), LATE * this.#keep);
    const newId = (Number(identity.inbox) + newest) % IDS;
    throw effectsLostError({
      table,
      newest,
      from: isReplayable ? Math.max(since, Math.ceil(afterExpiry)) : null,
      accept: `DELETE FROM ${table} WHERE inbox = ${dialect.literal(idName(name))}; ${await this.#insertion(name, newId)};`,
    });
  }

  #identityOf(name: string, ctx: HandlerContext): Identity | undefined {
    if (callRecordOf(ctx)?.eventsOf === ctx.pipeline) return this.#identities.get(name);
    return this.#inReplays.getOrInsertComputed(name, () => ({
      inbox: String(randomInt(IDS)),
      home: '',
      expiredUntil: 0,
    }));
  }

  /** Reads the id, and stores one if there is none. */
  async #identify(name: string, earlier: readonly Pick<Witness, 'inbox' | 'home'>[]): Promise<void> {
    const { dialect, name: table } = await this.#database.table();
    const select = `SELECT ${dialect.databaseName} AS db, (SELECT ${dialect.milliseconds('recorded_at')} FROM ${table}
      WHERE inbox = ${dialect.literal(idName(name))} AND event = ${dialect.bytes(ZEROS)}) AS id, ${dialect.milliseconds(dialect.now)} AS ms`;
    const [[database = '', stored = '', now] = []] = await this.#sql(select);
    const clock = Number(now) - Date.now();
    const home = crc32(JSON.stringify([database, table, name])).toString(36);
    let inbox = stored || (earlier.findLast((one) => one.home === home)?.inbox ?? String(randomInt(IDS)));
    if (stored === '')
      await this.#sql(await this.#insertion(name, Number(inbox))).catch(async (error: unknown) => {
        // Each library reports a duplicate in its own way.
        inbox = (await this.#sql(select))[0]?.[1] ?? '';
        if (inbox === '') throw error;
      });
    if (this.#identities.get(name)?.inbox !== inbox)
      this.#identities.set(name, { inbox, home, clock, expiredUntil: 0 });
  }

  async #insertion(name: string, id: number): Promise<string> {
    const { dialect, name: table } = await this.#database.table();
    const values = [dialect.literal(idName(name)), dialect.bytes(ZEROS), dialect.time(id)];
    return `INSERT INTO ${table} (inbox, event, recorded_at) VALUES (${values.join(', ')})`;
  }

  readonly #sql: Sql = (text) => this.#database.within((sql) => sql(text));
}

function committedAt({ transaction }: OutboxEvent): number {
  return Date.parse(transaction.commitTime) || Infinity;
}
