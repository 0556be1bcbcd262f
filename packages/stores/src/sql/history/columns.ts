import { invariant } from '@strandline/core';
import type { ByteReader, ByteWriter } from './bytes.js';
import { numberText, Pattern } from './text-pattern.js';

/*
 * The successive values of one field in a chunk. Each number is expected to change by the same step as last time, so an id or
 * transaction number that counts up takes no bytes. `write` returns whether the value deviates from that, and `read` is told.
 */

export class NumberColumn {
  value = 0;
  #step = 0;

  write(out: ByteWriter, value: number): boolean {
    const deviates = value - this.value !== this.#step;
    if (deviates) out.varint(folded((this.#step = value - this.value)));
    this.value = value;
    return deviates;
  }

  /** Writes the step even if it is the expected one, for a column without flags. */
  writeStep(out: ByteWriter, value: number): void {
    if (!this.write(out, value)) out.varint(folded(this.#step));
  }

  read(input: ByteReader, deviates: boolean): void {
    if (deviates) this.#step = unfolded(input.varint());
    this.value += this.#step;
  }
}

/*
 * A text that deviates begins with instructions, each a varint: an argument times 4, plus these flags. A switch selects the pattern
 * with that number, from 1, or begins a new one with the text that follows if it is 0. Any other instruction sets the step of a slot.
 * The 16 bytes of each block whose step is 1 come last, with or without instructions.
 */
const SWITCH = 1;
const MORE = 2;
/** Patterns that a column keeps, such as the ids of several tables. A further one replaces the oldest. */
const PATTERNS = 8;

/** The latest text of a pattern. */
class Track {
  readonly pattern: Pattern;
  /** In a reader, null until it is asked for. */
  text: string | null;
  /** No slot has had a step, so the pattern may not be parsed yet. */
  isStill = true;
  /** In a reader, a block that has changed is its offset in the chunk. */
  values: (number | string)[] = [];
  steps: number[] = [];

  constructor(pattern: Pattern) {
    this.pattern = pattern;
    this.text = pattern.first;
  }

  /** Call it before the first step. */
  start(): void {
    const { slots } = this.pattern;
    this.values = slots.map(({ radix, first }) => (radix === 0 ? first : Number.parseInt(first, radix)));
    this.steps = slots.map(() => 0);
    this.isStill = false;
  }
}

const FOUND: (number | string)[] = [];

/** Texts such as `binlog.000007:4410` or `order-17`, as the steps of the numbers in them. An instance either writes or reads. */
export class TextColumn {
  readonly #tracks: Track[];
  #current: Track;
  #added = 1;

  constructor(first: Pattern) {
    this.#current = new Track(first);
    this.#tracks = [this.#current];
  }

  write(out: ByteWriter, text: string): boolean {
    const previous = this.#current;
    if (previous.isStill && text === previous.text) return false;
    const track = previous.pattern.match(text, FOUND) ? previous : this.#otherTrack(text);
    if (track === undefined) {
      out.varint(SWITCH);
      out.identifier(text);
      this.#add(text);
      return true;
    }
    if (track.isStill) track.start();
    const { values, steps } = track;
    // An instruction is written once it is known whether another follows.
    let instruction = track === previous ? -1 : 4 * (this.#tracks.indexOf(track) + 1) + SWITCH;
    let hasBlocks = false;
    for (let slot = 0; slot < steps.length; slot += 1) {
      const value = FOUND[slot] ?? 0;
      const last = values[slot];
      const step = typeof value === 'number' ? value - (last as number) : Number(value !== last);
      hasBlocks ||= step === 1 && typeof value === 'string';
      values[slot] = value;
      if (step === steps[slot]) continue;
      if (instruction !== -1) out.varint(instruction + MORE);
      instruction = 4 * (folded(step) * steps.length + slot);
      steps[slot] = step;
    }
    if (instruction !== -1) out.varint(instruction);
    for (let slot = 0; hasBlocks && slot < steps.length; slot += 1) {
      const value = values[slot];
      if (typeof value === 'string' && steps[slot] === 1) out.block(value);
    }
    this.#current = track;
    return instruction !== -1;
  }

  /** Builds no text, because a search passes over most entries. */
  read(input: ByteReader, deviates: boolean): void {
    for (let more = deviates; more;) {
      const instruction = input.varint();
      const flags = instruction % 4;
      const argument = (instruction - flags) / 4;
      more = flags >= MORE;
      if (flags % 2 !== SWITCH) this.#setStep(argument);
      else if (argument === 0) this.#add(input.text());
      else this.#switchTo(argument - 1);
    }
    const track = this.#current;
    const { values, steps } = track;
    for (let slot = 0; slot < steps.length; slot += 1) {
      const step = steps[slot] ?? 0;
      if (step === 0) continue;
      const isBlock = track.pattern.slots[slot]?.radix === 0;
      values[slot] = isBlock ? input.skipBlock() : (values[slot] as number) + step;
      track.text = null;
    }
  }

  /** The value that was last read from this input. */
  text(input: ByteReader): string {
    const track = this.#current;
    if (track.text !== null) return track.text;
    let [text, index] = ['', 0];
    for (const slot of track.pattern.slots) {
      const value = track.values[index++] ?? 0;
      if (typeof value === 'string') text += slot.before + value;
      else if (slot.radix === 0) text += slot.before + input.blockAt(value, slot.width === 36);
      else text += slot.before + numberText(value, slot);
    }
    return (track.text = text + track.pattern.end);
  }

  /** Apart from `write`, which would otherwise allocate the closure's scope for every text. */
  #otherTrack(text: string): Track | undefined {
    return this.#tracks.findLast((track) => track !== this.#current && track.pattern.match(text, FOUND));
  }

  #add(text: string): void {
    this.#current = new Track(new Pattern(text));
    this.#tracks[this.#added++ % PATTERNS] = this.#current;
  }

  #switchTo(index: number): void {
    const track = this.#tracks[index];
    invariant(track !== undefined, 'a chunk of the history names a pattern that it lacks');
    this.#current = track;
  }

  #setStep(argument: number): void {
    if (this.#current.isStill) this.#current.start();
    const { steps } = this.#current;
    const slot = argument % steps.length;
    steps[slot] = unfolded((argument - slot) / steps.length);
  }
}

/** Even if it is not negative, and odd otherwise. */
function folded(step: number): number {
  return step >= 0 ? 2 * step : -2 * step - 1;
}

function unfolded(value: number): number {
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}
