import type { Position } from '@strandline/core';
import { parsingOnce } from '@strandline/source-kit';
import { parseDomains, parseExecuted, type Executed, type Flavour } from './gtids.js';
import { compareFiles, compareLog, parsePosition, pointAfter, WHOLE, type LogPosition } from './position.js';

const KNOWN_SETS = 64;

/**
 * Orders positions of one log. It caches the most recently parsed GTID sets, because the same ones are compared
 * repeatedly.
 */
export class PositionOrder {
  readonly #flavour: Flavour;
  readonly #sets = new Map<string, Executed>();
  readonly #parseLeft = parsingOnce(parsePosition);
  readonly #parseRight = parsingOnce(parsePosition);

  constructor(flavour: Flavour) {
    this.#flavour = flavour;
  }

  /** @param inSnapshot orders two positions of the start snapshot, which comes before the log */
  compare(a: Position, b: Position, inSnapshot: (a: Position, b: Position) => number = () => 0): number {
    const left = this.#parseLeft(a);
    const right = this.#parseRight(b);
    if (left.kind === 'log' && right.kind === 'log') return this.inLog(left, right);
    if (left.kind !== right.kind) return left.kind === 'snapshot' ? -1 : 1;
    return inSnapshot(a, b);
  }

  inLog(a: LogPosition, b: LogPosition): number {
    const order = this.#flavour === 'mariadb' ? this.#onMariadb(a, b) : acrossGtidModes(a, b);
    return order ?? compareLog((text) => this.#set(text), a, b);
  }

  /** The later of two positions; the first if they are equal. */
  later(a: LogPosition, b: LogPosition): LogPosition {
    return this.inLog(b, a) > 0 ? b : a;
  }

  /**
   * Without gtid_strict_mode, a replica's own transactions take sequence numbers that its primary reuses. Positions of
   * one server are therefore ordered by file. Positions of different servers are ordered by their own sequence numbers
   * first, and then by those of the preceding transactions.
   */
  #onMariadb(a: LogPosition, b: LogPosition): number | null {
    if (a.gtid !== '' && a.gtid === b.gtid) return a.ordinal - b.ordinal;
    if (a.gtid === '' || b.gtid === '') {
      const [left, right] = [a, b].map((one) => this.#set(pointAfter({ ...one, from: null }).executed).text);
      if (left === right) return (a.ordinal % WHOLE) - (b.ordinal % WHOLE);
    }
    if (a.server === b.server) return inFiles(a, b);
    const [left, right] = parseDomains(`${a.gtid},${b.gtid}`);
    if (left === undefined || left.domain !== right?.domain) return null;
    return Number(left.sequence - right.sequence) || null;
  }

  #set(text: string): Executed {
    const known = this.#sets.get(text);
    if (known !== undefined) return known;
    const set = parseExecuted(this.#flavour, text);
    if (this.#sets.size >= KNOWN_SETS) this.#sets.clear();
    this.#sets.set(text, set);
    return set;
  }
}

/** A position from before GTIDs were enabled can be compared with others of its server only by file and offset. */
function acrossGtidModes(a: LogPosition, b: LogPosition): number | null {
  const lacksGtids = (a.gtid === '' && a.executed === '') || (b.gtid === '' && b.executed === '');
  return lacksGtids && a.server === b.server ? inFiles(a, b) : null;
}

function inFiles(a: LogPosition, b: LogPosition): number {
  return compareFiles(a.at, b.at) || a.ordinal - b.ordinal;
}
