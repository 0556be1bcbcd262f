import { createHash } from 'node:crypto';
import type { IdListStore, Position, SourceIdentity } from '@strandline/core';
import type { IncompleteKey } from '../replay/replay.js';

const PAGE = 400;
/** The most characters of a stored page, and of the keys that are held together. */
const MAX_GROUP_LENGTH = 256 * 1_024;

/** The facts that are fixed when a replay of several keys begins. */
export interface PlanSettings {
  /** The request in a canonical form. */
  readonly asked: string;
  /** Each key is replayed after this position. */
  readonly start: { readonly after: Position; readonly identity: SourceIdentity };
  /** False if events of the pipeline may precede the start, although the request is for all of them. */
  readonly isOrigin: boolean;
  /** Sentences that say why the list may lack keys. */
  readonly omissions: readonly string[];
  /** The server of the SQL store. */
  readonly server?: string | undefined;
}

interface Progress {
  /** The number of listed keys that have been taken. */
  readonly next: number;
  /** Those that are not finished, and those of them whose handler has failed. */
  readonly pending: readonly string[];
  readonly failed: readonly string[];
  readonly reportPages: number;
}

interface Note extends PlanSettings, Progress {
  readonly pages: number;
  readonly digest: string;
}

const NOT_BEGUN: Progress = { next: 0, pending: [], failed: [], reportPages: 0 };

/** A line of the stored report. */
type Finding = IncompleteKey | { readonly key: string; readonly isUnsettled: boolean };

/** Where a plan is stored. A dry run has no store. */
export interface PlanName {
  readonly lists: IdListStore | null;
  readonly pipeline: string;
  readonly replay: string;
}

/** The keys of a replay, its progress through them, and the keys that it has found incomplete. */
export class KeyPlan {
  readonly keys: readonly string[];
  readonly settings: PlanSettings;
  readonly incomplete = new Map<string, IncompleteKey>();
  /** As `ReplaySummary.unsettledKeys`. */
  readonly unsettled = new Set<string>();
  /** Keys that were taken from the list and are not finished. */
  readonly pending: Set<string>;
  readonly failed: Set<string>;
  readonly #name: PlanName;
  #note: Note;
  #next: number;
  #unsaved: Finding[] = [];

  /** Replaces an earlier plan of the replay. */
  static async create(name: PlanName, keys: readonly string[], settings: PlanSettings): Promise<KeyPlan> {
    const pages = [...pagesOf(keys)];
    const note = { ...settings, ...NOT_BEGUN, pages: pages.length, digest: digestOf(keys) };
    const plan = new KeyPlan(name, keys, note);
    await plan.remove();
    for (const [index, page] of pages.entries())
      await name.lists?.setPage(name.pipeline, keysList(name), index, page);
    await plan.save();
    return plan;
  }

  /** Null if there is none, or only a part of one. */
  static async load(name: PlanName & { readonly lists: IdListStore }): Promise<KeyPlan | null> {
    const { lists, pipeline } = name;
    const text = (await lists.notes(pipeline)).get(keysList(name));
    if (text === undefined) return null;
    const note = JSON.parse(text) as Note;
    const read = async (list: string, count: number): Promise<string[]> => {
      const pages: (readonly string[])[] = [];
      while (pages.length < count) pages.push((await lists.page(pipeline, list, pages.length)) ?? []);
      return pages.flat();
    };
    const keys = await read(keysList(name), note.pages);
    if (digestOf(keys) !== note.digest) return null;
    const plan = new KeyPlan(name, keys, note);
    for (const line of await read(reportList(name), note.reportPages)) {
      const found = JSON.parse(line) as Finding;
      if ('reason' in found) plan.incomplete.set(found.key, found);
      else plan.unsettled[found.isUnsettled ? 'add' : 'delete'](found.key);
    }
    return plan;
  }

  private constructor(name: PlanName, keys: readonly string[], note: Note) {
    const { asked, start, isOrigin, omissions, server } = note;
    this.#name = name;
    this.#note = note;
    this.#next = note.next;
    this.keys = keys;
    this.settings = { asked, start, isOrigin, omissions, server };
    this.pending = new Set(note.pending);
    this.failed = new Set(note.failed);
  }

  get isDone(): boolean {
    return this.#next >= this.keys.length && this.pending.size === 0;
  }

  /** Keys that are replayed or known to be incomplete. */
  get finished(): number {
    return Math.max(0, this.#next - this.pending.size);
  }

  /** The keys that are pending or not taken yet. */
  remaining(): Set<string> {
    return new Set([...this.pending, ...this.keys.slice(this.#next)]);
  }

  /** Makes keys pending out of turn. */
  include(keys: Iterable<string>): void {
    for (const key of keys) this.pending.add(key);
  }

  /** Makes up to `size` further keys pending, unless some still are. Returns the pending keys. */
  take(size: number): string[] {
    if (this.pending.size === 0) {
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

  /** Call it for each key that has been rebuilt. One can be rebuilt again after an interruption. */
  setUnsettled(key: string, isUnsettled: boolean): void {
    if (this.unsettled.has(key) === isUnsettled) return;
    this.unsettled[isUnsettled ? 'add' : 'delete'](key);
    this.#unsaved.push({ key, isUnsettled });
  }

  /** Make one call at a time. A call that fails can be repeated. */
  async save(): Promise<void> {
    const { lists, pipeline } = this.#name;
    const progress = { next: this.#next, pending: [...this.pending], failed: [...this.failed] };
    const lines = this.#unsaved.map((one) => JSON.stringify(one));
    let { reportPages } = this.#note;
    for (const page of pagesOf(lines))
      await lists?.setPage(pipeline, reportList(this.#name), reportPages++, page);
    const note = { ...this.#note, ...progress, reportPages };
    await lists?.setNote(pipeline, keysList(this.#name), JSON.stringify(note));
    this.#note = note;
    this.#unsaved = this.#unsaved.slice(lines.length);
  }

  async remove(): Promise<void> {
    const { lists, pipeline } = this.#name;
    for (const list of [keysList(this.#name), reportList(this.#name)]) await lists?.remove(pipeline, list);
  }
}

export function digestOf(keys: readonly string[]): string {
  const hash = createHash('sha256');
  for (const key of keys) hash.update(JSON.stringify(key));
  return hash.digest('hex').slice(0, 32);
}

function* pagesOf(texts: readonly string[], size = PAGE): Generator<string[]> {
  let page: string[] = [];
  let length = 0;
  for (const text of texts) {
    if (page.length === size || (page.length > 0 && length + text.length > MAX_GROUP_LENGTH)) {
      yield page;
      [page, length] = [[], 0];
    }
    page.push(text);
    length += text.length;
  }
  if (page.length > 0) yield page;
}

function keysList({ replay }: PlanName): string {
  return `keys:${replay}`;
}

function reportList({ replay }: PlanName): string {
  return `incomplete:${replay}`;
}
