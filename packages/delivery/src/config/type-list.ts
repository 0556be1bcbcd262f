import { cut, type CallRecord } from '@strandline/core';
import { reportTo, type MistakeFinding } from '@strandline/core/mistakes';

const MAX_TYPE_LENGTH = 100;

/**
 * The wildcards of shells, regular expressions, SQL, AMQP, MQTT and NATS. A file in another encoding has U+FFFD for an accented letter.
 * `#`, `+` and `>` count only as a whole part of a name, because `Order+Paid` is a nested class of .NET.
 */
const WILDCARD = /\.?\*+|[%?\uFFFD]+|\.\+$|(?<=^|[./])[#+>](?=$|[./])/;
/** `order.{paid,placed}` and `Order(Paid|Placed)`. */
const CHOICE = /^(.*)[{(](.*[,|].*)[})](.*)$/s;

/**
 * The event types that a filter or router is meant to handle. It recognizes a type that they miss only by letter case or a wildcard.
 * The answer depends on no earlier event, so it is the same after a restart, in each thread and in a replay.
 */
export class TypeList {
  readonly #subject: string;
  readonly #patterns: readonly (readonly [name: string, pattern: RegExp])[];

  constructor(subject: string, names: readonly string[]) {
    this.#subject = subject;
    this.#patterns = names.map((name) => [name, patternOf(name)]);
  }

  /** Judges a type that is not in the list. Returns the error that fails its event, or null if the event may be dropped. */
  errorFor(type: string | null, mistakes: CallRecord['mistakes']): Error | null {
    const isUnmapped = mistakes?.lacksTypes === true && this.#patterns.length > 0;
    const finding = type === null ? isUnmapped && this.#unmapped() : this.#nearMiss(type);
    return finding ? reportTo(mistakes, finding) : null;
  }

  #unmapped(): MistakeFinding {
    return [
      'EVENT_TYPE_UNMATCHED',
      `The source maps no type, so ${this.#subject} matches no event.`,
      "Map it in the source's options: outbox: { type: 'type' }.",
    ];
  }

  #nearMiss(type: string): MistakeFinding | null {
    const normal = type.normalize();
    const name = this.#patterns.find(([, pattern]) => pattern.test(normal))?.[0];
    if (name === undefined) return null;
    const [named, meant] = [name, type].map((text) => JSON.stringify(cut(text, MAX_TYPE_LENGTH)));
    return [
      'EVENT_TYPE_UNMATCHED',
      `${this.#subject} names ${String(named)}, but types must match exactly, and have no wildcards.`,
      `Write ${String(meant)}.`,
    ];
  }
}

/** What the name would match if case did not count, and if it could be a list or have wildcards. */
function patternOf(name: string): RegExp {
  const plain = name.normalize().replaceAll(/^\^|\$$|\\(?=\.)/g, '');
  const [, before = '', list = plain, after = ''] = CHOICE.exec(plain) ?? [];
  const alternatives = list.split(/[,|]/).map((part) =>
    (before + part.trim() + after)
      .split(WILDCARD)
      .map((text) => text.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&'))
      .join('.*'),
  );
  return new RegExp(`^(?:${alternatives.join('|')})$`, 'isu');
}
