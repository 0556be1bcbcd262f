import { isUtf8 } from 'node:buffer';
import { ExactNumber } from './document-value.js';

// The forms that Psych's ScalarScanner reads as numbers. They differ from YAML 1.1 and 1.2: `12e45678` and `0o17` are text.
const DECIMAL = /^[-+]?(?:0|[1-9][\d_,]*)$/;
const STRAY_SEPARATOR = /[_,](?!\d)/;
const OTHER_BASE = /^[-+]?0(?:b[01_,]+|x[\da-fA-F_,]+|[0-7_,]+)$/;
const FLOAT = /^[-+]?(?:\d[\d_,]*)?\.\d*(?:[eE][-+]\d+)?$/;
const BASE_60 = /^[-+]?\d[\d_]*(?::[0-5]?\d){1,2}(?:\.[\d_]*)?$/;
/** Converting between bases is not linear. Ruby writes only decimal integers, so a longer one in another base stays text. */
const MAX_CONVERTED_LENGTH = 1_000;
/** A BigDecimal beyond this keeps its exponent, because a few characters could otherwise stand for millions of zeros. */
const MAX_PLAIN_EXPONENT = 100;

const WORDS: ReadonlyMap<string, unknown> = new Map<string, unknown>([
  ['', null],
  ['~', null],
  ['null', null],
  ['true', true],
  ['yes', true],
  ['on', true],
  ['false', false],
  ['no', false],
  ['off', false],
  // JSON has no such numbers.
  ['.inf', 'Infinity'],
  ['+.inf', 'Infinity'],
  ['-.inf', '-Infinity'],
  ['.nan', 'NaN'],
]);
const LONGEST_WORD = 5;

const TEXT_TAG =
  /^!(?:!?str|ruby\/(?:string|class|module|encoding|regexp|range|object:(?:Rational|Complex)))(?::|$)/;
const SYMBOL_TAG = /^!ruby\/sym(?:bol)?(?::|$)/;

/** A Ruby symbol. It is `name` as a key, and `:name` as a value. */
export class RubySymbol {
  readonly name: string;

  constructor(name: string) {
    this.name = name;
  }
}

/** The value that Psych gives a scalar with a tag. Times, dates and other types that JSON lacks stay the text that Ruby wrote. */
export function taggedValue(text: string, tag: string): unknown {
  if (tag === '!binary' || tag === '!!binary') return binaryText(text);
  if (tag === '!ruby/object:BigDecimal') return decimalText(text);
  if (SYMBOL_TAG.test(tag)) return new RubySymbol(text);
  return TEXT_TAG.test(tag) ? text : implicitValue(text);
}

/** The same for a scalar without a tag or quotes. */
export function implicitValue(text: string): unknown {
  const word = text.length <= LONGEST_WORD ? WORDS.get(text.toLowerCase()) : undefined;
  if (word !== undefined) return word;
  if (text.startsWith(':')) return symbolOf(text) ?? text;
  return /^[-+.\d]/.test(text) ? (numberOf(text) ?? text) : text;
}

function symbolOf(text: string): RubySymbol | null {
  if (text.length === 1 || text.includes('\n')) return null;
  const quote = text.charAt(1);
  const end = quote === '"' || quote === "'" ? text.lastIndexOf(quote) : -1;
  return new RubySymbol(end > 1 ? text.slice(2, end).replace(/^:/, '') : text.slice(1));
}

/** Null for text, and for a float that JSON cannot hold. */
function numberOf(text: string): ExactNumber | number | null {
  const digits = text.replace(/^\+/, '').replaceAll(/[_,]/g, '');
  if (DECIMAL.test(text))
    return STRAY_SEPARATOR.test(text) ? null : new ExactNumber(digits === '-0' ? '0' : digits);
  if (FLOAT.test(text)) return finite(Number(digits));
  if (text.length > MAX_CONVERTED_LENGTH) return null;
  if (BASE_60.test(text)) return base60(digits);
  if (!OTHER_BASE.test(text) || /^-?0[bx]?$/.test(digits)) return null;
  const magnitude = BigInt(digits.replace('-', '').replace(/^0(?=\d)/, '0o'));
  return new ExactNumber(String(digits.startsWith('-') ? -magnitude : magnitude));
}

/** Psych takes the first part as hours even if there are only two, and applies the sign to that part alone. */
function base60(digits: string): ExactNumber | number | null {
  const [hours = '0', minutes = '0', seconds = '0'] = digits.split(':');
  if (digits.includes('.')) return finite(Number(hours) * 3600 + Number(minutes) * 60 + Number(seconds));
  return new ExactNumber(String(BigInt(hours) * 3600n + BigInt(minutes) * 60n + BigInt(seconds)));
}

function finite(value: number): number | null {
  return Number.isFinite(value) ? value : null;
}

/** Ruby writes any string with the binary encoding this way, including ordinary text that came from a socket or a file. */
function binaryText(base64: string): string {
  const bytes = Buffer.from(base64, 'base64');
  return isUtf8(bytes) ? bytes.toString() : base64;
}

/** `18:0.1999e2` gives `19.99`. It is text, as in Rails's JSON, so that `event.payload` does not round it. */
function decimalText(dumped: string): string {
  const text = dumped.replace(/^\d+:/, '');
  const [, sign = '', digits, power] = /^(-?)0\.(\d+)e([-+]?\d+)$/i.exec(text) ?? [];
  const exponent = Number(power);
  if (digits === undefined || Math.abs(exponent) > MAX_PLAIN_EXPONENT) return text;
  if (exponent <= 0) return `${sign}0.${'0'.repeat(-exponent)}${digits}`;
  const padded = digits.padEnd(exponent + 1, '0');
  return `${sign}${padded.slice(0, exponent)}.${padded.slice(exponent)}`;
}
