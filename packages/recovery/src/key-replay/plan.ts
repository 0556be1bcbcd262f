import { createHash } from 'node:crypto';
import type { IdListStore } from '@strandline/core';
import type { ItemOf, NoteOf } from '../ledger/kind.js';
import { PagedList, type ListOf } from '../ledger/ledger.js';
import { KEY_FINDINGS, KEY_PLAN } from '../ledger/records.js';
import type { IncompleteKey } from '../replay/report/replay.js';

const PAGE = 400;
/** The most characters of a stored page, and of the keys that are held together. */
const MAX_GROUP_LENGTH = 256 * 1_024;

type Note = NoteOf<typeof KEY_PLAN>;
/** The facts that are fixed when a replay of several keys begins. */
export type PlanSettings = Pick<Note, 'asked' | 'start' | 'isOrigin' | 'omissions' | 'server'>;

const NOT_BEGUN = { next: 0, pending: [], failed: [], reportPages: 0 };

/** Where a plan is stored. */
export interface PlanName {
  readonly lists: IdListStore;
  readonly pipeline: string;
  readonly replay: string;
}

/**
 * The keys of a replay, its progress through them, and the keys that it has found incomplete.
 *
 * The progress is an index into the list, and the set of keys before that index that are not finished. If a, b and c
 * were taken from the list a to e, and only b is finished, the index is 3 and the pending keys are a and c. A resumed
 * replay takes those two before it goes on to d.
 */
export class KeyPlan {
  readonly keys: readonly string[];
  readonly settings: PlanSettings;
  readonly incomplete = new Map<string, IncompleteKey>();
  /** As `ReplaySummary.unsettledKeys`. */
  readonly unsettled = new Set<string>();
  /** Keys that were taken from the list and are not finished. */
  readonly pending: Set<string>;
  /** The pending keys whose handler has failed. */
  readonly failed: Set<string>;
  /** The incomplete keys that are left as they are. */
  readonly untouched = new Set<string>();
  isDraft = false;
  /** Failed keys that are tried after all others. They are stored as pending. */
  readonly #deferred = new Set<string>();
  readonly #keys: ListOf<typeof KEY_PLAN>;
  readonly #findings: ListOf<typeof KEY_FINDINGS>;
  #note: Note;
  #next: number;
  #unsaved: ItemOf<typeof KEY_FINDINGS>[] = [];

  /** A new plan, which is in memory only until `store`. */
  static draft(name: PlanName, keys: readonly string[], settings: PlanSettings): KeyPlan {
    const note = { ...settings, ...NOT_BEGUN, pages: [...pagesOf(keys)].length, digest: digestOf(keys) };
    const plan = new KeyPlan(name, keys, note);
    plan.isDraft = true;
    return plan;
  }

  /** Null if there is none, or only a part of one. */
  static async load(name: PlanName): Promise<KeyPlan | null> {
    const list = new PagedList(name.lists, name.pipeline, KEY_PLAN, name.replay);
    const note = await list.readNote();
    if (note === null) return null;
    const keys = await list.items(note.pages);
    if (digestOf(keys) !== note.digest) return null;
    const plan = new KeyPlan(name, keys, note);
    for (const found of await plan.#findings.items(note.reportPages)) {
      const { key } = found;
      if ('reason' in found) plan.incomplete.set(key, { key, reason: found.reason });
      else plan.unsettled[found.isUnsettled ? 'add' : 'delete'](key);
      if ('isLeftOut' in found) plan.untouched.add(key);
    }
    return plan;
  }

  private constructor({ lists, pipeline, replay }: PlanName, keys: readonly string[], note: Note) {
    const { asked, start, isOrigin, omissions, server } = note;
    this.#keys = new PagedList(lists, pipeline, KEY_PLAN, replay);
    this.#findings = new PagedList(lists, pipeline, KEY_FINDINGS, replay);
    this.#note = note;
    this.#next = note.next;
    this.keys = keys;
    this.settings = { asked, start, isOrigin, omissions, server };
    this.pending = new Set(note.pending);
    this.failed = new Set(note.failed);
  }

  get isDone(): boolean {
    return this.#next >= this.keys.length && this.pending.size + this.#deferred.size === 0;
  }

  /** Keys that are replayed or known to be incomplete. */
  get finished(): number {
    return Math.max(0, this.#next - this.pending.size - this.#deferred.size);
  }

  /** The keys that are pending or not taken yet. */
  remaining(): Set<string> {
    return new Set([...this.pending, ...this.#deferred, ...this.keys.slice(this.#next)]);
  }

  /** Makes keys pending out of turn. */
  include(keys: Iterable<string>): void {
    for (const key of keys) this.pending.add(key);
  }

  /** Lets the other keys go first. */
  defer(key: string): void {
    if (this.pending.delete(key)) this.#deferred.add(key);
  }

  /** Makes up to `size` further keys pending, unless some still are. Returns the pending keys. */
  take(size: number): string[] {
    if (this.pending.size === 0 && this.#next >= this.keys.length) {
      this.include(this.#deferred);
      this.#deferred.clear();
    } else if (this.pending.size === 0) {
      const [keys = []] = pagesOf(this.keys.slice(this.#next, this.#next + size), size);
      this.#next += keys.length;
      for (const key of keys) this.pending.add(key);
    }
    return [...this.pending];
  }

  finish(key: string): void {
    this.pending.delete(key);
    this.failed.delete(key);
  }

  /** Keeps the first reason of a key. */
  report(key: string, reason: string): void {
    if (this.incomplete.has(key)) return;
    this.incomplete.set(key, { key, reason });
    this.#unsaved.push({ key, reason });
  }

  /** Reports a key that gets no event, and is not cleared. */
  leaveOut(key: string, reason: string): void {
    if (this.untouched.has(key)) return;
    this.untouched.add(key);
    this.incomplete.set(key, { key, reason });
    this.#unsaved.push({ key, reason, isLeftOut: true });
  }

  /** Call it for each key that has been rebuilt. A key can be rebuilt again after an interruption. */
  setUnsettled(key: string, isUnsettled: boolean): void {
    if (this.unsettled.has(key) === isUnsettled) return;
    this.unsettled[isUnsettled ? 'add' : 'delete'](key);
    this.#unsaved.push({ key, isUnsettled });
  }

  /** Replaces an earlier plan of the replay with this draft. */
  async store(): Promise<void> {
    await this.remove();
    await this.#keys.write([...pagesOf(this.keys)]);
    await this.save();
    this.isDraft = false;
  }

  /** Make one call at a time. A call that fails can be repeated. */
  async save(): Promise<void> {
    const pending = [...this.pending, ...this.#deferred];
    const progress = { next: this.#next, pending, failed: [...this.failed] };
    const pages = [...pagesOf(this.#unsaved)];
    const reportPages = await this.#findings.write(pages, this.#note.reportPages);
    const note = { ...this.#note, ...progress, reportPages };
    await this.#keys.writeNote(note);
    this.#note = note;
    this.#unsaved = this.#unsaved.slice(pages.flat().length);
  }

  async remove(): Promise<void> {
    await this.#keys.remove();
    await this.#findings.remove();
  }
}

export function digestOf(keys: readonly string[]): string {
  const hash = createHash('sha256');
  for (const key of keys) hash.update(JSON.stringify(key));
  return hash.digest('hex').slice(0, 32);
}

/**
 * Divides items into pages of at most `size`. A page ends before the item that would take it past `MAX_GROUP_LENGTH`.
 * `take` also uses this to limit the keys that are held together.
 */
function* pagesOf<T>(items: readonly T[], size = PAGE): Generator<T[]> {
  let [page, length] = [[] as T[], 0];
  for (const item of items) {
    const text = typeof item === 'string' ? item : JSON.stringify(item);
    if (page.length === size || (page.length > 0 && length + text.length > MAX_GROUP_LENGTH)) {
      yield page;
      [page, length] = [[], 0];
    }
    page.push(item);
    length += text.length;
  }
  if (page.length > 0) yield page;
}
