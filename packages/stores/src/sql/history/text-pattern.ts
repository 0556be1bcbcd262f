import { integerText } from '@strandline/core';

/* How a text divides into fixed parts and slots. This is part of the stored format. */

const BLOCK = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{32}/y;
const MAX_DIGITS = 10;
const SLOT = new RegExp(`${BLOCK.source}|[0-9A-F]{1,${String(MAX_DIGITS)}}`, 'g');
/** With both limits, a step and the number of its slot fit in one safe integer. */
const MAX_SLOTS = 500;

/** A number, or a block: 16 bytes in hexadecimal, such as a UUID. */
export interface Slot {
  /** The fixed text since the previous slot. */
  readonly before: string;
  /** 0 for a block. */
  readonly radix: 0 | 10 | 16;
  /** A number is padded with zeros to this width. A block has 36 characters with hyphens, and 32 without. */
  readonly width: number;
  /** What the pattern's first text has here. */
  readonly first: string;
}

/** The texts that differ from a first one only in their slots. It is parsed when it is needed: many never get a second text. */
export class Pattern {
  readonly first: string;
  #slots: Slot[] | undefined;
  #end = '';

  constructor(first: string) {
    this.first = first;
  }

  get slots(): readonly Slot[] {
    return (this.#slots ??= this.#parse());
  }

  /** The fixed text after the last slot. Read `slots` first. */
  get end(): string {
    return this.#end;
  }

  /** Whether the text has this pattern. If so, `found` has the number or block of each slot. */
  match(text: string, found: (number | string)[]): boolean {
    let at = 0;
    let index = 0;
    for (const { before, radix, width, first } of this.slots) {
      if (!hasAt(text, before, at)) return false;
      const from = (at += before.length);
      if (radix === 0) {
        // A MySQL position repeats its server's UUID, and this costs less than the expression.
        if (text.indexOf(first, from) === from) {
          at += width;
          found[index++] = first;
          continue;
        }
        BLOCK.lastIndex = from;
        if (!BLOCK.test(text) || BLOCK.lastIndex !== (at += width)) return false;
        found[index++] = text.slice(from, at);
        continue;
      }
      let value = 0;
      for (const most = Math.min(text.length, from + MAX_DIGITS); at < most; at += 1) {
        const digit = digitOf(text.charCodeAt(at));
        if (digit >= radix) break;
        value = value * radix + digit;
      }
      if (at - from < width || (at - from > width && text[from] === '0')) return false;
      found[index++] = value;
    }
    return at + this.#end.length === text.length && hasAt(text, this.#end, at);
  }

  #parse(): Slot[] {
    const slots: Slot[] = [];
    let at = 0;
    for (const { 0: first, index } of this.first.matchAll(SLOT)) {
      if (slots.length === MAX_SLOTS) break;
      const numberRadix = /[A-F]/.test(first) ? 16 : 10;
      const radix = first.length > MAX_DIGITS ? 0 : numberRadix;
      const width = radix === 0 || first.startsWith('0') ? first.length : 1;
      slots.push({ before: this.first.slice(at, index), radix, width, first });
      at = index + first.length;
    }
    this.#end = this.first.slice(at);
    return slots;
  }
}

export function numberText(value: number, { radix, width }: Slot): string {
  const digits = radix === 10 ? integerText(value) : value.toString(16).toUpperCase();
  return digits.length < width ? digits.padStart(width, '0') : digits;
}

/** For the one or two characters between slots, `startsWith` costs several times as much. */
function hasAt(text: string, part: string, at: number): boolean {
  for (let index = 0; index < part.length; index += 1)
    if (text.charCodeAt(at + index) !== part.charCodeAt(index)) return false;
  return true;
}

/** 16 if it is no digit. */
function digitOf(code: number): number {
  if (code >= 48 && code <= 57) return code - 48;
  return code >= 65 && code <= 70 ? code - 55 : 16;
}
