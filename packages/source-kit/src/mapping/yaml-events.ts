/*
 * Ruby writes with libyaml, and js-yaml would misread or refuse three of its forms: line separators in text, the tag `!` on a quoted
 * symbol, and some closing quotes.
 */
import { EVENT_ID, getScalarValue, parseEvents, SCALAR_STYLE, type Event, type ScalarEvent } from 'js-yaml';
import { TOO_LARGE } from './document-value.js';

/** The parser is recursive, and must stay within Node's default stack. */
const MAX_DEPTH = 1_000;
/** It keeps up to 300 bytes for each entry, and exhausting the heap would end the process. */
const MAX_ENTRIES = 1_000_000;
/** They are ordinary characters in YAML 1.2, but libyaml breaks the line and indents after them. */
const SEPARATORS = /[\u2028\u2029]/g;

/**
 * The parser's events, and the source in which their scalars have the text that libyaml reads.
 *
 * @throws Unreadable, or the parser's error
 */
export function libyamlEvents(yaml: string): { readonly events: Event[]; readonly source: string } {
  if (hasTooManyEntries(yaml)) throw TOO_LARGE;
  const text = indentClosingQuotes(yaml);
  let parsed = text.replaceAll(SEPARATORS, '\n');
  let events: Event[];
  try {
    events = parse(parsed);
  } catch (error) {
    // A writer that follows YAML 1.2 does not indent after a separator.
    if (parsed === text) throw error;
    events = parse((parsed = text));
  }
  let source = parsed;
  for (const event of events) {
    if (event.type !== EVENT_ID.SCALAR) continue;
    // Psych reads a scalar with this tag as it does one with any unknown tag, and not as a string.
    if (event.tagEnd - event.tagStart === 1)
      [event.tagStart, event.tagEnd] = [source.length, (source += '!any').length];
    if (parsed === text || text.slice(event.valueStart, event.valueEnd).search(SEPARATORS) < 0) continue;
    const value = withSeparators(event, text, parsed);
    Object.assign(event, { valueStart: source.length, valueEnd: (source += value).length, fast: true });
  }
  return { events, source };
}

/** @param parsed the text with a newline for each separator */
function withSeparators(event: ScalarEvent, text: string, parsed: string): string {
  const source = text.slice(event.valueStart, event.valueEnd);
  if (event.style === SCALAR_STYLE.LITERAL_BLOCK) {
    const breaks = breaksIn(source).split('').values();
    return getScalarValue(parsed, event).replaceAll('\n', () => breaks.next().value ?? '\n');
  }
  // libyaml escapes separators in double quotes, and Ruby writes no folded blocks by default.
  if (event.style === SCALAR_STYLE.DOUBLE_QUOTED || event.style === SCALAR_STYLE.FOLDED_BLOCK)
    return getScalarValue(text, event);
  const folded = source.replaceAll(/[ \t\r\n\u2028\u2029]+/g, fold);
  return event.style === SCALAR_STYLE.SINGLE_QUOTED ? folded.replaceAll("''", "'") : folded;
}

/** The parser cannot be interrupted, so this counts the punctuation that every entry needs, even inside strings. */
function hasTooManyEntries(text: string): boolean {
  if (text.length <= MAX_ENTRIES) return false;
  const indicator = /[,[{]|[-?:]\s/g;
  let count = 0;
  while (count <= MAX_ENTRIES && indicator.test(text)) count += 1;
  return count > MAX_ENTRIES;
}

/**
 * Older versions of libyaml put the closing quote of a string that ends with a newline in the first column. Ruby reads that,
 * but it is not valid YAML. Blanks before the quote are not content, and the previous line is longer than its indentation.
 */
function indentClosingQuotes(text: string): string {
  return text
    .split(/(?<=\n\n)(?='\n)/)
    .map((part, index, parts) => {
      const before = parts[index - 1]?.trimEnd() ?? '';
      return ' '.repeat(before.length - before.lastIndexOf('\n') - 1) + part;
    })
    .join('');
}

function parse(text: string): Event[] {
  try {
    // The parser also counts scalars and tentative keys.
    return parseEvents(text, { maxDepth: MAX_DEPTH + 3 });
  } catch (error) {
    throw (error as Error).message.startsWith('nesting exceeded') ? TOO_LARGE : error;
  }
}

function breaksIn(text: string): string {
  return text.replaceAll(/\r\n?/g, '\n').replaceAll(/[^\n\u2028\u2029]+/g, '');
}

/** Blanks around a line break are dropped. A leading newline is too, or becomes a space if no break follows it. */
function fold(whitespace: string): string {
  const breaks = breaksIn(whitespace);
  if (breaks === '') return whitespace;
  return breaks === '\n' ? ' ' : breaks.replace(/^\n/, '');
}
