import { cut, type CallRecord } from '@strandline/core';

/** The unlisted types that are remembered as harmless. Further ones are not examined. */
const MAX_EXAMINED = 1_000;
const MAX_TYPE_LENGTH = 100;

/** The event types that a filter or router names. It warns when an event is dropped that one of them was meant to match. */
export class TypeList {
  readonly #subject: string;
  /** Whether an event has had the type. One that has is no misspelling of another. */
  readonly #hasMatched: Map<string | null, boolean>;
  /** By unlisted type: the listed ones that resemble it. */
  readonly #resembling = new Map<string, readonly string[]>();
  #hasSeenType = false;

  constructor(subject: string, names: readonly string[]) {
    this.#subject = subject;
    this.#hasMatched = new Map(names.map((name) => [name, false]));
  }

  has(type: string | null, mistakes: CallRecord['mistakes']): boolean {
    const hasMatched = this.#hasMatched.get(type);
    if (hasMatched === false) this.#hasMatched.set(type, true);
    this.#hasSeenType ||= type !== null;
    const problem = hasMatched === undefined ? this.#problemOf(type) : null;
    if (problem !== null) mistakes?.report({ code: 'EVENT_TYPE_UNMATCHED', message: problem });
    return hasMatched !== undefined;
  }

  #problemOf(type: string | null): string | null {
    if (type === null)
      return this.#hasSeenType
        ? null
        : `No event has had a type so far, so ${this.#subject} matches none. Map it in the source's options: outbox: { type: 'type' }.`;
    if (!this.#resembling.has(type) && this.#resembling.size < MAX_EXAMINED && type.length <= MAX_TYPE_LENGTH)
      this.#resembling.set(
        type,
        [...this.#hasMatched.keys()].filter((name): name is string => resembles(name ?? '', type)),
      );
    const name = this.#resembling.get(type)?.find((one) => this.#hasMatched.get(one) === false);
    if (name === undefined) return null;
    const advice = /[*%,|]/.test(name)
      ? 'Name each type in full, without wildcards'
      : `Write ${JSON.stringify(type)}`;
    return `${this.#subject} names ${JSON.stringify(cut(name, MAX_TYPE_LENGTH))}, but types must match exactly, so its events are dropped. ${advice}.`;
  }
}

/** Whether the name would match if case and punctuation did not count, and if it could be a list or have wildcards. */
function resembles(name: string, type: string): boolean {
  // A file in another encoding has the replacement character for an accented letter.
  const patterns = name.split(/[,|]/).map((part) =>
    part
      .split(/[*%\uFFFD]+/)
      .map(lettersOf)
      .join('.*'),
  );
  return patterns.some((pattern) => pattern !== '' && new RegExp(`^${pattern}$`).test(lettersOf(type)));
}

function lettersOf(text: string): string {
  return text
    .normalize('NFKC')
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}]/gu, '');
}
