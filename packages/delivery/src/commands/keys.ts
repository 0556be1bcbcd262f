import { shortError, type DeadLetterState, type OutboxEvent, type WaitingKey } from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';
import { summariesOf } from '../support/pages.js';
import { unknownEvent } from '../session/interventions.js';
import {
  eventOf,
  deadLetterViewOf,
  liveViewOf,
  LISTED_DEAD_LETTERS,
  type DeadLetterView,
  type KeyView,
} from '../status/key-view.js';
import { listStrands, type StrandList, type StrandQuery } from '../status/strand-list.js';
import { isSameKey } from '../support/short-key.js';
import { hasKey, notOwner, requireSession, sessionWith, type OperationsContext } from './context.js';
import type { DeadLetterClient } from './dead-letters.js';

/** The default and the maximum length of a payload that is shown, in characters. */
const DEFAULT_PAYLOAD_LENGTH = 16 * 1024;
const MAX_PAYLOAD_LENGTH = 1024 * 1024;
/** Milliseconds. What the owner knows of its keys must be shown even while the dead-letter table hangs. */
const LIST_TIMEOUT = 1_000;
const KEY_TIMEOUT = 5_000;

type TableFacts = Pick<KeyView, 'letters' | 'waitingLetters' | 'lettersError'> & {
  readonly table: ReadonlyMap<string, WaitingKey> | null;
};

/** The payload of a pending event. */
export interface PayloadView {
  /** Its exact text, possibly truncated; null if the event has no payload. */
  readonly text: string | null;
  /** The length of the full text, in characters. */
  readonly length: number;
  readonly cut: boolean;
}

export function payloadViewOf(
  { payloadText: text }: OutboxEvent,
  limit = DEFAULT_PAYLOAD_LENGTH,
): PayloadView {
  if (text === null) return { text, length: 0, cut: false };
  const shown = text.slice(0, Math.max(0, Math.min(limit, MAX_PAYLOAD_LENGTH)));
  return { text: shown, length: text.length, cut: shown.length < text.length };
}

/** Inspects a pipeline's keys. Only the owner has their live events. */
export class KeyOperations {
  readonly #context: OperationsContext;
  readonly #deadLetters: DeadLetterClient | null;

  constructor(context: OperationsContext, deadLetters: DeadLetterClient | null) {
    this.#deadLetters = deadLetters;
    this.#context = context;
  }

  async list(query: StrandQuery): Promise<StrandList> {
    const sessions = this.#context.runner.sessions();
    if (sessions.length === 0) throw await notOwner(this.#context);
    return listStrands(sessions, query, async (keys) =>
      keys.length === 0
        ? null
        : withDeadline(LIST_TIMEOUT, this.#waiting(keys), tableSilent).catch(() => null),
    );
  }

  async key(key: string): Promise<KeyView> {
    const { name, offsets, happenings } = this.#context;
    const session = sessionWith(this.#context, key) ?? null;
    const isHere = session !== null && hasKey(session, key);
    const [controls, { table, ...letters }, owned] = await Promise.all([
      // The owner has the controls even while the store is unreachable.
      session?.controls?.current ?? offsets.controls.load(name),
      this.#deadLettersOf(key),
      isHere || (session !== null && this.#ownsAllPartitions()),
    ]);
    const live =
      session === null ? { strand: null, waiting: [], parked: null } : liveViewOf(session, key, table);
    return {
      key,
      owned,
      ...live,
      ...letters,
      held: controls.held.find((one) => isSameKey(one.key, key)) ?? null,
      paused: controls.paused,
      happenings: happenings.of(key),
    };
  }

  async payload(key: string, position: string, limit?: number): Promise<PayloadView> {
    const session = await requireSession(this.#context, key);
    const event = eventOf(session, key, position);
    if (event === null) throw unknownEvent(key, position);
    return payloadViewOf(event, limit);
  }

  async #waiting(keys: readonly string[]): Promise<ReadonlyMap<string, WaitingKey>> {
    return new Map((await this.#deadLetters?.waitingKeys(keys))?.map((one) => [one.key, one]));
  }

  async #deadLettersOf(key: string): Promise<TableFacts> {
    const unknown = { letters: null, waitingLetters: null, lettersError: null, table: null };
    if (this.#deadLetters === null) return unknown;
    return withDeadline(KEY_TIMEOUT, this.#read(this.#deadLetters, key), tableSilent).catch(
      (error: unknown) => ({
        ...unknown,
        lettersError: shortError(error),
      }),
    );
  }

  async #read(client: DeadLetterClient, key: string): Promise<TableFacts> {
    const list = (state?: DeadLetterState): Promise<DeadLetterView[]> =>
      summariesOf(
        client.list.bind(client, { key, ...(state && { state }) }),
        { limit: LISTED_DEAD_LETTERS },
        (letter) => deadLetterViewOf(letter, client.groupOf?.(letter.event)),
      );
    const oldest = await list();
    // Handled dead letters stay in the table for a while, and must not hide those that need an operator.
    const unresolved =
      oldest.length < LISTED_DEAD_LETTERS ? [] : [...(await list('waiting')), ...(await list('skipped'))];
    const letters = [...new Map([...unresolved, ...oldest].map((one) => [one.id, one])).values()]
      .slice(0, LISTED_DEAD_LETTERS)
      .sort((a, b) => Number(BigInt(a.id) - BigInt(b.id)));
    const listed = letters.filter(({ state }) => state === 'waiting').length;
    const table = await this.#waiting(listed === 0 ? [] : [key]);
    return { letters, waitingLetters: table.get(key)?.letters ?? listed, lettersError: null, table };
  }

  /** Otherwise a key without events here may belong to another process. */
  async #ownsAllPartitions(): Promise<boolean> {
    const { runner } = this.#context;
    return runner.sessions().length === (await runner.storedNames().catch(() => null))?.length;
  }
}

function tableSilent(): Error {
  return new Error('It has not answered in time.');
}
