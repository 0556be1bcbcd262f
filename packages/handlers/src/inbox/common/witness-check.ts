import { randomInt } from 'node:crypto';
import { crc32 } from 'node:zlib';
import {
  callRecordOf,
  CLOCK_TOLERANCE,
  type DueWitnesses,
  type HandlerContext,
  type InboxAccess,
  type Loss,
  type OutboxEvent,
  type Witness,
} from '@strandline/core';
import { isCalledByUser } from '@strandline/core/mistakes';
import { without, type Database, type Found } from './database.js';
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
 * A backup can be older than that row. A table without one therefore takes the id of the witnesses that have its names, unless the
 * table of another route still has that id, in a database of the same name on another server. An operator who accepts a loss gives the
 * table a new id, so that those witnesses no longer concern it.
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
  /** Milliseconds by which the database's clock is ahead of this process's, at least. */
  readonly clock: number;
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
  readonly #routes: () => InboxAccess | undefined;
  /** Both by `slotOf`. */
  readonly #identities = new Map<string, Identity>();
  readonly #reading = new Map<string, Promise<void>>();

  /**
   * @param keep milliseconds
   * @param routes the router that this inbox is a route of
   */
  constructor(database: Database<unknown>, keep: number, routes: () => InboxAccess | undefined) {
    this.#routes = routes;
    this.#database = database;
    this.#keep = keep;
  }

  /** Null if `required` can be called. Otherwise a function that reads the id, which concurrent calls share. */
  missingFor(name: string, ctx: HandlerContext): (() => Promise<void>) | null {
    const witnesses = callRecordOf(ctx)?.witnesses;
    const slot = slotOf(name, ctx);
    if (witnesses === undefined || this.#identities.has(slot)) return null;
    const read = async (): Promise<void> => {
      const inherited = witnesses.due([]).witnesses.filter(({ isInherited }) => isInherited);
      const earlier = isLive(ctx) || inherited.length > 0 ? inherited : null;
      this.#know(slot, await this.#identify(name, earlier).finally(() => this.#reading.delete(slot)));
    };
    return () => this.#reading.getOrInsertComputed(slot, read);
  }

  /** Null if the pipeline keeps no witnesses. Call it just before the transaction begins. */
  required(name: string, events: readonly OutboxEvent[], ctx: HandlerContext): Requirement | null {
    const identity = this.#identities.get(slotOf(name, ctx));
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
    const { clock } = identity;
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
    if (isLive(ctx)) this.#know(name, await this.#identify(name, [identity]));
    if (this.#identities.get(slotOf(name, ctx)) !== identity) return;
    const loss = await this.#lossOf(name, identity, due.witnesses, lacking);
    if (loss === null) return;
    const { dialect, name: table } = await this.#database.table();
    const { at: newest, kind } = loss.witness;
    const newId = (Number(identity.inbox) + newest) % IDS;
    throw effectsLostError({
      table,
      newest,
      from: kind === 'late' || (await isCalledByUser(ctx)) ? null : loss.from,
      accept: `DELETE FROM ${table} WHERE inbox = ${dialect.literal(idName(name))}; ${await this.#insertion(name, newId)};`,
    });
  }

  /** As `InboxAccess.ids`. A table that cannot be read vouches for nothing. */
  async ids(name: string): Promise<readonly string[]> {
    return (await this.#read(name).catch(() => [])).slice(1, 2);
  }

  /** As `InboxAccess.losses`. */
  async loss(name: string, witnesses: readonly Witness[]): Promise<Loss | null> {
    const { dialect, name: table } = await this.#database.table();
    const identity = await this.#identify(name, witnesses);
    const own = witnesses.filter(({ inbox }) => inbox === identity.inbox);
    const digests = own.map(({ digest }) => digest);
    const found = await this.#database.within((sql) => dialect.related(sql, table, name, digests));
    const lacking = without(
      digests,
      found.map(({ digest }) => digest),
    );
    return lacking.length === 0 ? null : this.#lossOf(name, identity, own, lacking);
  }

  /** Null if the lacking witnesses have expired. */
  async #lossOf(
    name: string,
    identity: Identity,
    witnesses: readonly Witness[],
    lacking: readonly string[],
  ): Promise<Loss | null> {
    const { dialect, name: table } = await this.#database.table();
    const expiry = new Expiry(dialect, this.#sql, table, { inbox: name, keep: this.#keep });
    const expiredUntil = (await expiry.expiredUntil()) ?? 0;
    identity.expiredUntil = Math.max(identity.expiredUntil, expiredUntil);
    const lost = witnesses.filter(({ digest, at }) => lacking.includes(digest) && at > expiredUntil);
    const [newest] = lost.toSorted((a, b) => b.at - a.at);
    if (newest === undefined) return null;
    // Older events may have gone to a handler that was no inbox. Records from before the first witness show that they did not.
    const since = Math.min(...witnesses.map((one) => one.since), (await expiry.oldest()) ?? newest.at);
    const kind = lost.some((one) => one.kind === 'late' || one.kind === 'rebuilt') ? 'late' : 'applied';
    const afterExpiry = expiredUntil + Math.min(SECOND - (expiredUntil % SECOND), LATE * this.#keep);
    return { witness: { ...newest, since, kind }, from: Math.max(since, Math.ceil(afterExpiry)) };
  }

  #know(slot: string, identity: Identity): void {
    if (this.#identities.get(slot)?.inbox !== identity.inbox) this.#identities.set(slot, identity);
  }

  /**
   * Reads the id, and stores one if there is none.
   * @param earlier null in a replay that does not know them. It must not give the table an id, because that would accept a loss.
   */
  async #identify(
    name: string,
    earlier: readonly Pick<Witness, 'inbox' | 'home'>[] | null,
  ): Promise<Identity> {
    const { name: table } = await this.#database.table();
    const [database = '', stored = '', now] = await this.#read(name);
    const clock = Number(now) - Date.now();
    const home =
      stored === '' && earlier === null ? '' : crc32(JSON.stringify([database, table, name])).toString(36);
    const former = earlier?.filter((one) => one.home === home) ?? [];
    const taken = stored === '' && former.length > 0 ? await this.#routes()?.ids?.(name) : [];
    let inbox =
      stored || (former.findLast((one) => !taken?.includes(one.inbox))?.inbox ?? String(randomInt(IDS)));
    if (stored === '' && earlier !== null)
      await this.#sql(await this.#insertion(name, Number(inbox))).catch(async (error: unknown) => {
        // Each library reports a duplicate in its own way.
        inbox = (await this.#read(name))[1] ?? '';
        if (inbox === '') throw error;
      });
    return { inbox, home, clock, expiredUntil: 0 };
  }

  /** The database's name, the stored id or an empty text, and the database's time. */
  async #read(name: string): Promise<readonly string[]> {
    const { dialect, name: table } = await this.#database.table();
    const select = `SELECT ${dialect.databaseName} AS db, (SELECT ${dialect.milliseconds('recorded_at')} FROM ${table}
      WHERE inbox = ${dialect.literal(idName(name))} AND event = ${dialect.bytes(ZEROS)}) AS id, ${dialect.milliseconds(dialect.now)} AS ms`;
    return (await this.#sql(select))[0] ?? [];
  }

  async #insertion(name: string, id: number): Promise<string> {
    const { dialect, name: table } = await this.#database.table();
    const values = [dialect.literal(idName(name)), dialect.bytes(ZEROS), dialect.time(id)];
    return `INSERT INTO ${table} (inbox, event, recorded_at) VALUES (${values.join(', ')})`;
  }

  readonly #sql: Sql = (text) => this.#database.within((sql) => sql(text));
}

function isLive(ctx: HandlerContext): boolean {
  return callRecordOf(ctx)?.eventsOf === ctx.pipeline;
}

/** Each replay reads the id anew, because its witnesses outlast it. */
function slotOf(name: string, ctx: HandlerContext): string {
  return isLive(ctx) ? name : `${name} ${String(ctx.replayRun?.id)}`;
}

function committedAt({ transaction }: OutboxEvent): number {
  return Date.parse(transaction.commitTime) || Infinity;
}
