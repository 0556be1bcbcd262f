/** An object or an array. Aliases and references make it a graph, which may have cycles. */
export type Document = object;

/** A number that a double would not reproduce digit for digit. */
export class ExactNumber {
  /** Valid as JSON. */
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/**
 * Why a document, or a value in it, cannot be delivered. A parser throws it for the whole document, or stores it in place
 * of one value, so that it affects only the fields that include that value. The message never quotes the document.
 */
export class Unreadable extends Error {
  readonly remedy: string;

  /** @param problem completes a sentence whose subject is the column */
  constructor(problem: string, remedy: string) {
    super(problem);
    this.remedy = remedy;
  }
}

export const CYCLE = new Unreadable(
  'has a cycle of references, which JSON cannot express',
  "Map a path outside the cycle, or deliver the whole column with payloadFormat: 'text' and no path.",
);

export const TOO_LARGE = new Unreadable(
  'is too large or too deeply nested, with its aliases, references and wrapping expanded',
  "Have the application write a smaller document, or deliver the whole column with payloadFormat: 'text' and map no path in it.",
);

export function isDocument(value: unknown): value is Document {
  return (
    typeof value === 'object' &&
    value !== null &&
    !(value instanceof ExactNumber) &&
    !(value instanceof Unreadable)
  );
}

/** The text of a string, number or boolean; null for anything else. */
export function scalarText(value: unknown): string | null {
  if (typeof value === 'string') return value;
  if (value instanceof ExactNumber) return value.text;
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : null;
}

/** Unlike an assignment, this treats `__proto__` as an ordinary name. */
export function setMember(object: Record<string, unknown>, name: string, value: unknown): void {
  if (name === '__proto__')
    Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true });
  else object[name] = value;
}
