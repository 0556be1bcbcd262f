import {
  partOf,
  type DeadLetter,
  type DeadLetterDesk,
  type DeadLetterStore,
  type Finding,
  type LetterCounts,
  type LetterFilter,
  type LetterLimits,
} from '@strandline/core';
import { closedDesk, exportedBy, PAGE, type LetterPage, type PipelineDesk } from './dead-letters.js';

/** Letters of a part that are read at once: what is read of all parts and not listed is held meanwhile. */
const CHUNK = 20;
/** Bytes of a page, about, as of one table's. */
const PAGE_BYTES = 8 * 1024 * 1024;

export interface WholeLettersOptions {
  readonly pipeline: string;
  readonly store: DeadLetterStore;
  readonly limits: LetterLimits;
  readonly partitions: () => Promise<number>;
}

/** The dead letters of all parts. They have the numbers of one table, and a key has all of its letters in one part. */
export class WholeLetters implements PipelineDesk {
  readonly #options: WholeLettersOptions;
  #desk: DeadLetterDesk | null = null;
  #isClosed = false;

  constructor(options: WholeLettersOptions) {
    this.#options = options;
  }

  async list(
    filter: LetterFilter = {},
    { after = null, limit = PAGE }: LetterPage = {},
  ): Promise<readonly DeadLetter[]> {
    const chunk = Math.min(limit, CHUNK);
    const heads = await this.#each(async (desk, part): Promise<Head> => {
      const next = (last: string | null): Promise<readonly DeadLetter[]> =>
        desk.list(part, filter, { after: last, limit: chunk });
      return { next, letters: [...(await next(after))] };
    });
    const found: DeadLetter[] = [];
    let bytes = 0;
    while (found.length < limit && bytes < PAGE_BYTES) {
      const [first] = heads.filter(({ letters }) => letters.length > 0).sort(byFirst);
      const letter = first?.letters.shift();
      if (first === undefined || letter === undefined) break;
      found.push(letter);
      bytes += letter.event.bytes;
      if (first.letters.length === 0) first.letters.push(...(await first.next(letter.id)));
    }
    return found;
  }

  async show(id: string): Promise<DeadLetter | null> {
    return (await this.#each((desk, part) => desk.show(part, id))).find((letter) => letter !== null) ?? null;
  }

  async counts(): Promise<LetterCounts> {
    const all = await this.#each((desk, part) => desk.counts(part));
    const sum = (of: (counts: LetterCounts) => number): number => all.reduce((n, one) => n + of(one), 0);
    return {
      keys: sum(({ keys }) => keys),
      waiting: sum(({ waiting }) => waiting),
      skipped: sum(({ skipped }) => skipped),
    };
  }

  async retry(filter: LetterFilter = {}): Promise<readonly string[]> {
    return (await this.#each((desk, part) => desk.retry(part, filter))).flat();
  }

  async skip(key: string, letter?: string): Promise<DeadLetter | null> {
    return (
      (await this.#each((desk, part) => desk.skipHead(part, key, letter))).find((one) => one !== null) ?? null
    );
  }

  async discard(key: string): Promise<number> {
    return (await this.#each((desk, part) => desk.discard(part, key))).reduce((sum, count) => sum + count, 0);
  }

  export(filter: LetterFilter = {}): AsyncGenerator<DeadLetter> {
    return exportedBy(this, filter);
  }

  async diagnose(): Promise<readonly Finding[]> {
    const { pipeline, store, limits, partitions } = this.#options;
    const parts = Array.from({ length: await partitions() }, (_, partition) => partOf(pipeline, partition));
    return (await store.diagnose?.(parts, limits)) ?? [];
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#desk?.close();
  }

  /** One after the other: it is one connection. */
  async #each<T>(ask: (desk: DeadLetterDesk, part: string) => Promise<T>): Promise<T[]> {
    const { pipeline, store, partitions } = this.#options;
    if (this.#isClosed) throw closedDesk(pipeline);
    this.#desk ??= store.desk();
    const count = await partitions();
    const answers: T[] = [];
    for (let partition = 0; partition < count; partition += 1)
      answers.push(await ask(this.#desk, partOf(pipeline, partition)));
    return answers;
  }
}

/** Letters of one part that were read and not listed yet, and how to read more. */
interface Head {
  readonly letters: DeadLetter[];
  next(last: string): Promise<readonly DeadLetter[]>;
}

function byFirst({ letters: [a] }: Head, { letters: [b] }: Head): number {
  return BigInt(a?.id ?? 0) < BigInt(b?.id ?? 0) ? -1 : 1;
}
