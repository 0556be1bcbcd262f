import {
  partOf,
  readPart,
  type CommitResult,
  type Finding,
  type Offset,
  type OffsetChange,
  type OffsetSeed,
  type OffsetStore,
  type PositionRange,
  type RegisteredPipeline,
  type ReplacedOffset,
} from '@strandline/core';

const PARTITION = 3;
/** The suite's positions, such as `0/1000:7`. */
const IN_SUITE = /^0\/([0-9a-fA-F]+):([0-9a-f])$/;

/** Pipelines of the suite as parts of pipelines, and its positions as places in a partition, in the same order. */
export class PartsStore implements OffsetStore {
  readonly #store: OffsetStore;
  /** How the suite wrote a place. */
  readonly #texts: Map<string, string>;

  constructor(store: OffsetStore, texts: Map<string, string>) {
    this.#store = store;
    this.#texts = texts;
  }

  static nameOf(pipeline: string): string {
    return pipeline === '' ? '' : partOf(pipeline, PARTITION);
  }

  get name(): string {
    return this.#store.name;
  }

  get bookmarks(): OffsetStore['bookmarks'] {
    return ofParts(this.#store.bookmarks);
  }

  async load(pipeline: string): Promise<Offset | null> {
    return this.#back(await this.#store.load(PartsStore.nameOf(pipeline)));
  }

  async claim(pipeline: string, seed: OffsetSeed): Promise<Offset> {
    return this.#back(await this.#store.claim(PartsStore.nameOf(pipeline), this.#there(seed)));
  }

  async commit(pipeline: string, offset: Offset): Promise<CommitResult> {
    return this.#store.commit(PartsStore.nameOf(pipeline), this.#there(offset));
  }

  async replace(
    pipeline: string,
    read: Offset | null,
    by: OffsetChange | null,
  ): Promise<'replaced' | 'changed'> {
    return this.#store.replace(PartsStore.nameOf(pipeline), this.#there(read), this.#there(by));
  }

  async replaced(pipeline: string): Promise<ReplacedOffset | null> {
    const replaced = await this.#store.replaced(PartsStore.nameOf(pipeline));
    return replaced && { ...replaced, offset: this.#back(replaced.offset) };
  }

  async list(): Promise<readonly RegisteredPipeline[]> {
    const listed = await this.#store.list();
    return listed.map(({ pipeline, offset }) => ({
      pipeline: readPart(pipeline)?.pipeline ?? pipeline,
      offset: this.#back(offset),
    }));
  }

  async diagnose(): Promise<readonly Finding[]> {
    return (await this.#store.diagnose?.()) ?? [];
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  #there<T extends Partial<OffsetChange> | null>(given: T): T {
    return mapped(given, (text) => {
      const [, page, line] = IN_SUITE.exec(text) ?? [];
      if (page === undefined || line === undefined) throw new Error(`${text} is no position`);
      const place = `${String(PARTITION)}:${String(parseInt(page, 16) * 16 + parseInt(line, 16))}`;
      this.#texts.set(place, text);
      return place;
    });
  }

  #back<T extends Partial<OffsetChange> | null>(held: T): T {
    return mapped(held, (place) => this.#texts.get(place) ?? place);
  }
}

function mapped<T extends Partial<OffsetChange> | null>(given: T, map: (position: string) => string): T {
  if (given === null) return given;
  const { watermark, completed } = given;
  const both = ({ first, last }: PositionRange): PositionRange => ({ first: map(first), last: map(last) });
  return {
    ...given,
    ...(watermark === undefined ? {} : { watermark: map(watermark) }),
    ...(completed === undefined ? {} : { completed: completed.map(both) }),
  };
}

/** What takes the name of a pipeline first takes that of its part. */
function ofParts<T extends object>(beside: T): T {
  return new Proxy(beside, {
    get: (target, name) => {
      const method = Reflect.get(target, name) as (pipeline: string, ...rest: unknown[]) => unknown;
      return (pipeline: string, ...rest: unknown[]) =>
        method.call(target, PartsStore.nameOf(pipeline), ...rest);
    },
  });
}
