import { isDeepStrictEqual } from 'node:util';
import { NO_CONTROLS, type Controls, type OffsetStore, type Order, type StateStore } from '@strandline/core';
import type { Random } from '@strandline/test-kit/random';
import {
  changeControls,
  type ControlState,
} from '../../../../packages/delivery/src/state/change-controls.js';
import { SqlControls } from '../../../../packages/delivery/src/state/sql-controls.js';
import { MemorySqlStore } from '../../../kit/src/memory-sql-store.js';
import { merge, mergePoint, minimalCopyOf } from './release-0.7.0.js';

const NAME = 'shop';
const PAUSE = 'the pause';
const ENTRIES = [PAUSE, 'a', 'b', 'c'];
const EMPTY = { paused: null, held: [] };

type Seen = Record<'crashes' | 'restores' | 'lifts' | 'olderWrites', number>;

/**
 * Moves the controls that a pipeline without a SQL store has left, while owners, commands and readers run at once. Their calls to
 * the stores are interleaved at random, any process can die at any call, and the offset store can go back to any earlier state. In
 * some schedules a process of 0.7.0 runs beside them for a while.
 *
 * - A read has every entry that nobody has begun to lift, and none whose lifting had been confirmed when the read began.
 * - Only an owner deletes, and in the end the offset store is empty.
 */
export class FormerControlsWorld {
  readonly #random: Random;
  readonly #seen: Seen;
  readonly #pass: (milliseconds: number) => void;
  readonly #sql: StateStore = new MemorySqlStore(() => 0).state();
  /** Redis and files delete a record. A custom store can only empty it. */
  readonly #canDelete: boolean;
  #former: Controls = NO_CONTROLS;
  readonly #snapshots: Controls[] = [];
  readonly #lifting = new Set<string>();
  readonly #lifted = new Set<string>();
  readonly #broken: string[] = [];
  /** The calls that have been made, and have not reached their store yet. */
  #calls: (() => void)[] = [];

  constructor(random: Random, seen: Seen, pass: (milliseconds: number) => void) {
    this.#random = random;
    this.#seen = seen;
    this.#pass = pass;
    this.#canDelete = random.chance(0.7);
  }

  /** Returns the broken promises. */
  async play(): Promise<string[]> {
    const random = this.#random;
    const order: Order = { by: 'ann', at: new Date().toISOString(), note: '' };
    const all = { paused: order, held: ENTRIES.slice(1).map((key) => ({ ...order, key })) };
    this.#write(all);
    // Only a snapshot has this entry.
    this.#write(without(all, 'c'));
    for (const set of [this.#lifting, this.#lifted]) set.add('c');
    if (random.chance(0.4)) await this.#startOlder();
    for (let step = 0; step < 80 || this.#calls.length > 0; step += 1) {
      this.#pass(1);
      if (step < 80 && random.chance(0.15))
        this.#begin().catch((error: unknown) => this.#broken.push(String(error)));
      // Before the first merge, nothing can tell a snapshot from the present.
      if (step < 80 && random.chance(0.03) && (await this.#sql.loadControls(NAME, null)) !== null)
        this.#restore();
      const [call] = this.#calls.splice(Math.floor(random.unit() * this.#calls.length), 1);
      if (step < 80 && call !== undefined && random.chance(0.05)) this.#seen.crashes += 1;
      else call?.();
      await new Promise(setImmediate);
    }
    await this.#sql.instances.leave(NAME, 'older');
    const owner = this.#process(true, () => Promise.resolve());
    await owner.takeOver();
    await this.#check('the last owner', () => owner.load(NAME));
    if (this.#canDelete ? this.#former.revision > 0 : entriesOf(this.#former).length > 0)
      this.#broken.push('the offset store still has controls');
    return this.#broken;
  }

  async #begin(): Promise<void> {
    const random = this.#random;
    const kind = random.unit();
    if (kind < 0.3) return this.#check('a reader', () => this.#process(false).load(NAME));
    if (kind < 0.6) {
      const owner = this.#process(true);
      await owner.takeOver();
      await this.#check('an owner', () => owner.load(NAME));
      await owner.moveAgain();
      return this.#check('an owner', () => owner.load(NAME));
    }
    const entry = ENTRIES[Math.floor(random.unit() * ENTRIES.length)] ?? PAUSE;
    this.#lifting.add(entry);
    await changeControls(this.#process(false), NAME, (read) =>
      entriesOf(read).includes(entry) ? without(read, entry) : null,
    );
    this.#lifted.add(entry);
    this.#seen.lifts += 1;
  }

  async #check(who: string, read: () => Promise<ControlState>): Promise<void> {
    const lifted = new Set(this.#lifted);
    const found = entriesOf(await read());
    for (const entry of ENTRIES) {
      if (found.includes(entry) && lifted.has(entry)) this.#broken.push(`${who} has revived ${entry}`);
      if (!found.includes(entry) && !this.#lifting.has(entry)) this.#broken.push(`${who} has lost ${entry}`);
    }
  }

  /** The polls of a standby of 0.7.0, until it stops or dies. Its first has created the record. */
  async #startOlder(): Promise<void> {
    const at = new Date().toISOString();
    const report = { id: 'older', host: '', pid: 1, state: 'standby', epoch: null, details: {} };
    await this.#sql.instances.report(NAME, { ...report, startedAt: at, reportedAt: at }, Infinity);
    this.#pass(1);
    await this.#sql.createControls(NAME, {
      ...this.#former,
      merged: mergePoint(null, this.#former, this.#former),
    });
    const poll = async (): Promise<ControlState> => {
      for (;;) {
        const record = await this.#turn().then(() => this.#sql.loadControls(NAME, null));
        const copy = await this.#turn().then(() => this.#former);
        if (record === null) throw new Error('the record is gone');
        const { paused, held } = merge(record, copy);
        const wanted = minimalCopyOf({ paused, held }, copy);
        const next = { ...record, paused, held, merged: mergePoint(record.merged, copy, wanted) };
        await this.#turn();
        if (!isDeepStrictEqual(next, record)) {
          if (!(await this.#sql.replaceControls(NAME, { ...next, revision: record.revision + 1 }))) continue;
          this.#seen.olderWrites += 1;
        }
        if (isDeepStrictEqual(wanted, { paused: copy.paused, held: copy.held })) return next;
        await this.#turn();
        if (this.#former.revision === copy.revision) this.#write(wanted);
      }
    };
    void (async () => {
      while (this.#random.chance(0.8)) await this.#check('0.7.0', poll);
      await this.#sql.instances.leave(NAME, 'older');
    })();
  }

  #process(isOwner: boolean, turn = (): Promise<void> => this.#turn()): SqlControls {
    const sql = this.#sql;
    const store: StateStore = {
      ...sql,
      loadControls: (...args) => turn().then(() => sql.loadControls(...args)),
      createControls: (...args) => turn().then(() => sql.createControls(...args)),
      replaceControls: (...args) => turn().then(() => sql.replaceControls(...args)),
      instances: { ...sql.instances, list: (name) => turn().then(() => sql.instances.list(name)) },
    };
    const load = (name: string): Promise<Controls> =>
      turn().then(() => (name === NAME ? this.#former : NO_CONTROLS));
    const clear = async (name: string, read: Controls): Promise<void> => {
      await turn();
      if (!isOwner) this.#broken.push('a process has deleted without being the owner');
      if (name !== NAME || read.revision !== this.#former.revision) return;
      if (this.#canDelete) this.#former = NO_CONTROLS;
      else this.#write(EMPTY);
    };
    const offsets = {
      controls: this.#canDelete ? { load, remove: clear } : { load, change: clear },
    } as OffsetStore;
    const [open, isOwned] = [() => Promise.resolve(), () => Promise.resolve(false)];
    return new SqlControls({ pipeline: NAME, store, offsets, open, isOwned });
  }

  #turn(): Promise<void> {
    return new Promise((resolve) => this.#calls.push(resolve));
  }

  #write({ paused, held }: ControlState): void {
    this.#former = { revision: this.#former.revision + 1, paused, held };
    this.#snapshots.push(this.#former);
  }

  /** A restore ends the history that followed the snapshot. */
  #restore(): void {
    this.#snapshots.length = 1 + Math.floor(this.#random.unit() * this.#snapshots.length);
    this.#former = this.#snapshots.at(-1) ?? NO_CONTROLS;
    this.#seen.restores += 1;
  }
}

function entriesOf({ paused, held }: ControlState): string[] {
  return [...(paused === null ? [] : [PAUSE]), ...held.map(({ key }) => key)];
}

function without({ paused, held }: ControlState, entry: string): ControlState {
  return { paused: entry === PAUSE ? null : paused, held: held.filter(({ key }) => key !== entry) };
}
