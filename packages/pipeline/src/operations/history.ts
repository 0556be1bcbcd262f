import { advise, strandline, type Position, type RemedyLike } from '@strandline/core';
import {
  erasedKeyOf,
  payloadViewOf,
  PipelineError,
  validated,
  type DeadLetterClient,
  type HistoryConfig,
  type OperationsContext,
  type PayloadView,
  type PipelineConfig,
} from '@strandline/delivery';
import { isLogSpan } from '@strandline/recovery';
import { z } from 'zod';
import { RecordedContent, type MissingContent } from './recorded-content.js';
import type { EventOutcome } from './story/event-outcome.js';
import { KeyReader, type EventDescription } from './story/key-reader.js';
import { KEY_READER } from './story/key-story.js';

export interface RecordedEvent extends EventDescription, EventOutcome {}

interface KeyQuery {
  /** 1 to 1,000,000, by default 100. */
  readonly limit?: number | undefined;
  /** Adds each event's type and group, from its dead letter, the history's payloads or its outbox row. */
  readonly describe?: boolean;
}

export interface KeyEvents {
  readonly key: string;
  /** The newest events, oldest first. */
  readonly events: readonly RecordedEvent[];
  /** Whether the history has older events of the key. */
  readonly more: boolean;
}

export interface HistoryCoverage {
  /** Milliseconds. */
  readonly retention: number;
  readonly payloads: boolean;
  /** The recorded ranges of the log. `since` is a commit time, or null for one that begins with the pipeline. */
  readonly ranges: readonly {
    readonly after: Position;
    readonly through: Position;
    readonly since: string | null;
  }[];
}

/** The recorded events of a pipeline, from any process that has its definition. Errors are those of the SQL store. */
export interface HistoryClient {
  /** Looks a key up by an index. Throws `PIPELINE_CONTROL` for a wrong option. */
  ofKey(key: string, options?: KeyQuery): Promise<KeyEvents>;
  /**
   * The payload of one of a key's newest 1,000 events, up to 16,384 characters. Throws `PIPELINE_KEY_UNKNOWN` if it is not recorded,
   * or its row is gone or has changed.
   */
  payload(key: string, event: Pick<RecordedEvent, 'id' | 'position'>): Promise<PayloadView>;
  coverage(): Promise<HistoryCoverage>;
}

const querySchema = z.strictObject({
  key: z.string(),
  limit: z.int().min(1).max(1_000_000).default(100),
  describe: z.boolean().default(false),
});

const SEARCHED_FOR_PAYLOAD = 1_000;

const KEEP_PAYLOADS = 'To keep the payloads of later events, set history: { payloads: true }.';
const MISSING: Readonly<Record<MissingContent, readonly [problem: string, remedy: RemedyLike]>> = {
  deleted: ['The outbox no longer has the row of that event.', KEEP_PAYLOADS],
  changed: ['The row of that event has changed since it was read.', KEEP_PAYLOADS],
  unreadable: ['The row of that event cannot be read.', advise`Run ${strandline('doctor')}.`],
};

export class HistoryOperations implements HistoryClient {
  readonly [KEY_READER]: KeyReader;
  readonly #context: OperationsContext;
  readonly #config: HistoryConfig;
  readonly #content: RecordedContent;

  constructor(
    context: OperationsContext,
    pipeline: PipelineConfig,
    config: HistoryConfig,
    deadLetters: DeadLetterClient | null,
  ) {
    this.#content = new RecordedContent(context, pipeline, config.store);
    this.#context = context;
    this.#config = config;
    this[KEY_READER] = new KeyReader(context, config, deadLetters, this.#content);
  }

  async ofKey(key: string, options: KeyQuery = {}): Promise<KeyEvents> {
    const { limit, describe } = validated(
      querySchema,
      { key, ...options },
      'history',
      'PIPELINE_CONTROL',
      'Correct the options of the history query.',
    );
    const { records, more } = await this[KEY_READER].ofKey(key, limit, describe);
    return { key, events: records.map(({ event, outcome }) => ({ ...event, ...outcome })), more };
  }

  async payload(key: string, { id, position }: Pick<RecordedEvent, 'id' | 'position'>): Promise<PayloadView> {
    for (const name of await this.#context.runner.storedNames()) {
      const newest = await this.#config.store.newest(name, key, SEARCHED_FOR_PAYLOAD, erasedKeyOf(key));
      const entry = newest.find((one) => one.id === id && one.position === position);
      if (entry === undefined) continue;
      for await (const [{ event }, own] of this[KEY_READER].lettersOf(key, [entry]))
        if (own.length > 0) return payloadViewOf(event);
      for await (const [, event] of this.#content.of(name, [entry])) {
        if (typeof event === 'string') throw new PipelineError('PIPELINE_KEY_UNKNOWN', ...MISSING[event]);
        return payloadViewOf(event);
      }
    }
    // A dead letter can outlive its entry.
    for await (const [{ event }] of this[KEY_READER].lettersOf(key, []))
      if (event.id === id && event.position === position) return payloadViewOf(event);
    throw new PipelineError(
      'PIPELINE_KEY_UNKNOWN',
      "That event is not among the key's newest recorded events.",
      'List the events of the key again.',
    );
  }

  async coverage(): Promise<HistoryCoverage> {
    const { retention, payloads } = this.#config;
    const ranges = (await this[KEY_READER].spans())
      .filter(isLogSpan)
      .map(({ after, through, since }) => ({ after, through, since }));
    return { retention, payloads, ranges };
  }
}
