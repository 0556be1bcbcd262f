import type { SessionContext } from '../engine/session-context.js';
import { errorFields } from '../support/error-fields.js';
import { Tasks } from '../support/promises.js';
import type { CatchUp } from './catch-up.js';

export type LookAheadAnswer = 'searching' | 'found' | 'unreadable';

interface Search {
  readonly abort: AbortController;
  keys: ReadonlySet<string>;
  answer: LookAheadAnswer;
}

/** Searches the log beyond the window with a reader of its own, which keeps no events. */
export class LookAhead {
  readonly tasks = new Tasks();
  readonly #context: SessionContext;
  readonly #catchUp: CatchUp;
  #search: Search | null = null;

  constructor(context: SessionContext, catchUp: CatchUp) {
    this.#context = context;
    this.#catchUp = catchUp;
  }

  /** Starts or continues the search for an event whose key is neither parked nor one of `keys`. It waits at the log's end. */
  findOtherKey(keys: ReadonlySet<string>): LookAheadAnswer {
    if (this.#search === null) {
      this.#search = { abort: new AbortController(), keys, answer: 'searching' };
      this.tasks.add(this.#run(this.#search));
    }
    this.#search.keys = keys;
    return this.#search.answer;
  }

  cancel(): void {
    this.#search?.abort.abort();
    this.#search = null;
  }

  async #run(search: Search): Promise<void> {
    const { log } = this.#context;
    try {
      search.answer = await this.#read(search);
    } catch (error) {
      search.answer = 'unreadable';
      if (!search.abort.signal.aborted)
        log.info({ err: errorFields(error) }, 'cannot search the log for keys that wait behind slow ones');
    }
  }

  async #read(search: Search): Promise<LookAheadAnswer> {
    const { config, executor, stream, log } = this.#context;
    const { signal } = search.abort;
    const from = { after: this.#catchUp.position, identity: stream.identity };
    const reader = await config.source.reader({ pipeline: config.name, from, signal, log });
    const close = (): void => void reader.close().catch(() => undefined);
    const isOther = (key: string): boolean =>
      !search.keys.has(key) && !executor.strands.has(key) && !executor.parked.has(key);
    signal.addEventListener('abort', close);
    try {
      signal.throwIfAborted();
      for await (const { events } of reader.read({ undeliverable: 'include' }))
        if (events.some(({ key }) => isOther(key))) return 'found';
      return 'unreadable';
    } finally {
      signal.removeEventListener('abort', close);
      await reader.close();
    }
  }
}
