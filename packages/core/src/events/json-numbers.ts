/*
 * Every event with a large integer, or with a key inside its payload, passes through here. For an order of 300 bytes, lossless-json
 * takes about 1.5 times as long, and a reviver of `JSON.parse` over twice as long.
 */

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const MINUS = 0x2d;

const NUMBER_SYMBOLS: ReadonlySet<number> = new Set(Buffer.from('.eE+-'));
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?$/;
/** A double reproduces any number of this form that has at most 15 characters, and it is below the placeholders. */
const PLAIN_NUMBER = /^(?:0|-?[1-9]\d*(?:\.\d*[1-9])?)$/;
const PLAIN_LENGTH = 15;
/** A placeholder is this plus the number's offset in the text. No number that stays in the text is as large. */
const FIRST_PLACEHOLDER = 1e15;

/**
 * Parses JSON without rounding a number. The native parser does the work, after a scan has replaced each number that it
 * would change with a placeholder. Parsers written in JavaScript need up to 32 bytes of heap for each character of a string.
 *
 * @param numberOf makes the value of such a number from its text
 * @throws SyntaxError
 */
export function parseJsonNumbers(text: string, numberOf: (token: string) => unknown): unknown {
  const parts: (string | number)[] = [];
  let copied = 0;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) at = closingQuote(text, at);
    else if (code === MINUS || isDigit(code)) {
      const token = numberAt(text, at);
      if (needsPlaceholder(token)) {
        parts.push(text.slice(copied, at), FIRST_PLACEHOLDER + at);
        copied = at + token.length;
      }
      at += token.length - 1;
    }
  }
  if (parts.length === 0) return JSON.parse(text);
  return restored(JSON.parse(parts.join('') + text.slice(copied)), text, numberOf);
}

/** The end of the text if the string is not closed. */
function closingQuote(text: string, opening: number): number {
  for (let at = text.indexOf('"', opening + 1); at >= 0; at = text.indexOf('"', at + 1)) {
    let backslashes = 0;
    while (text.charCodeAt(at - backslashes - 1) === BACKSLASH) backslashes += 1;
    if (backslashes % 2 === 0) return at;
  }
  return text.length;
}

function isDigit(code: number): boolean {
  return code >= 0x30 && code <= 0x39;
}

function numberAt(text: string, start: number): string {
  let end = start + 1;
  while (isDigit(text.charCodeAt(end)) || NUMBER_SYMBOLS.has(text.charCodeAt(end))) end += 1;
  return text.slice(start, end);
}

/** A malformed number is left for the parser to refuse. */
function needsPlaceholder(token: string): boolean {
  return (token.length > PLAIN_LENGTH || !PLAIN_NUMBER.test(token)) && NUMBER.test(token);
}

function restored(value: unknown, text: string, numberOf: (token: string) => unknown): unknown {
  const root = { value };
  const pending: Record<string, unknown>[] = [root];
  for (let members = pending.pop(); members !== undefined; members = pending.pop()) {
    for (const name of Array.isArray(members) ? members.keys() : Object.keys(members)) {
      const member = members[name];
      if (typeof member === 'object' && member !== null) pending.push(member as Record<string, unknown>);
      else if (typeof member === 'number' && member >= FIRST_PLACEHOLDER)
        members[name] = numberOf(numberAt(text, member - FIRST_PLACEHOLDER));
    }
  }
  return root.value;
}
