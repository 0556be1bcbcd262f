import type { OpenGap } from '../coverage/gaps.js';
import type { VerifyContext } from './context.js';
import type { MissingRow } from './report.js';
import type { LostLog } from './row-check.js';

/** The most keys that are remembered as checked. */
const MAX_KEYS = 100_000;

/** Finds out whether a repair may deliver a missing row after newer events of its key. */
export class LateRows {
  /** The id of one such row. */
  example: string | null = null;
  readonly #context: VerifyContext;
  /** Entries of this span and of later ones may be newer than a missing row. Infinity if none can be. */
  readonly #firstSpan: number;
  readonly #checked = new Set<string>();
  readonly #lost: LostLog | null;
  /** By key, its last missing row. */
  readonly #previous = new Map<string, string>();

  /** @param lost set if the log has a gap after the saved offset. The rows of that gap follow all recorded events. */
  constructor(context: VerifyContext, gaps: readonly OpenGap[], lost: LostLog | null) {
    this.#lost = lost;
    this.#context = context;
    // Without any gap, the rows have bypassed the log at an unknown time.
    const spans = gaps.flatMap(({ span, isCovered }) => (isCovered ? [] : span));
    this.#firstSpan = Math.min(...spans, lost !== null || gaps.length > 0 ? Infinity : 0);
  }

  async check(rows: readonly MissingRow[]): Promise<void> {
    for (const { id, key } of rows) {
      if (key !== null && this.#lost !== null) this.example ??= this.#overtakenBy(id, key, this.#lost);
      if (this.example !== null) return;
      if (key === null || this.#firstSpan === Infinity || this.#checked.has(key)) continue;
      if (this.#checked.size >= MAX_KEYS) this.#checked.clear();
      this.#checked.add(key);
      if (await this.#mayHaveNewer(key)) this.example = id;
    }
  }

  /**
   * An overflow stores a key's newer events while the older ones stay in memory. If the history has those as unsettled, the repair
   * puts them first (`ParkedKeys`). If it has no record yet, they may never have run, and are stored behind the dead letters.
   * Returns such a row if this one is the first of those dead letters.
   */
  #overtakenBy(id: string, key: string, { waiting, pending }: LostLog): string | null {
    if (waiting.size === 0) return null;
    const previous = this.#previous.get(key);
    if (this.#previous.size >= MAX_KEYS) this.#previous.clear();
    this.#previous.set(key, id);
    const isFirst = previous !== undefined && !waiting.has(previous) && !pending.has(previous);
    return isFirst && waiting.get(id)?.reason === 'overflow' ? previous : null;
  }

  async #mayHaveNewer(key: string): Promise<boolean> {
    const { history, pipeline } = this.#context;
    const [newest] = await history.newest(pipeline, key, 1);
    // An expired entry has no key any more.
    if (newest === undefined)
      return this.#firstSpan === 0 && (await history.remembered(pipeline, null, 1)).length > 0;
    const { spans = [] } = (await history.lookUp(pipeline, [newest.id])).get(newest.id) ?? {};
    return spans.some((span) => span >= this.#firstSpan);
  }
}
