import { canonicalKey, isSameKey } from '@strandline/delivery';

/** A shorter key, such as 42, also occurs in a text by chance. */
const DISTINCTIVE = 8;
/** The fields of stored records that have keys. */
const KEY_FIELDS = new Set(['key', 'pending', 'failed', 'parkedKeys', 'fullKeys']);
const WORD = /[\p{L}\p{N}]/u;

/**
 * Finds erased keys in what a pipeline stores. A key counts where a key is expected. It also counts as a word of any
 * other text, such as an error's message or an operator's note, unless it is so short that this says nothing.
 */
export class StoredKeys {
  readonly #exact: ReadonlySet<string>;
  /** The distinctive keys by their first characters. */
  readonly #byStart = new Map<string, string[]>();

  /** @param own those of the keys that mean the same in this pipeline. Another one's key 42 may be a customer, and not the order. */
  constructor(all: Iterable<string>, own: Iterable<string>) {
    this.#exact = new Set([...own].map(canonicalKey));
    // A status report abbreviates a long key, but keeps its beginning.
    for (const key of [...all].flatMap((one) => [one, canonicalKey(one)])) {
      const start = key.slice(0, DISTINCTIVE);
      if (key.length >= DISTINCTIVE) this.#byStart.set(start, [...(this.#byStart.get(start) ?? []), key]);
    }
  }

  isKey(text: string): boolean {
    return (
      this.#exact.has(canonicalKey(text)) ||
      (text.includes('…') && [...this.#exact].some((key) => isSameKey(key, text)))
    );
  }

  isIn(text: string): boolean {
    for (let at = 0; this.#byStart.size > 0 && at + DISTINCTIVE <= text.length; at += 1)
      for (const key of this.#byStart.get(text.slice(at, at + DISTINCTIVE)) ?? [])
        if (text.startsWith(key, at) && !isInsideWord(text, at) && !isInsideWord(text, at + key.length))
          return true;
    return false;
  }

  /**
   * Searches plain data, and the JSON that its texts have.
   *
   * @param isKeyField a text here, or in an array here, is a key
   */
  areIn(value: unknown, isKeyField = false): boolean {
    if (typeof value === 'string')
      return (isKeyField && this.isKey(value)) || this.isIn(value) || this.areIn(nestedIn(value), isKeyField);
    if (Array.isArray(value)) return value.some((item) => this.areIn(item, isKeyField));
    if (typeof value !== 'object' || value === null) return false;
    return Object.entries(value).some(([name, field]) => this.areIn(field, KEY_FIELDS.has(name)));
  }
}

function isInsideWord(text: string, at: number): boolean {
  return WORD.test(text.charAt(at - 1)) && WORD.test(text.charAt(at));
}

function nestedIn(text: string): unknown {
  try {
    return /^[[{]/.test(text) ? JSON.parse(text) : null;
  } catch {
    return null;
  }
}
