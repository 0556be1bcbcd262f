import { integerText } from '@strandline/core';
import { GtidSet, MariadbGtidPosition } from '@vlasky/zongji';
import { MysqlSourceError } from '../config/errors.js';

export type Flavour = 'mysql' | 'mariadb';

/**
 * The transactions executed up to a point of the log: a GTID set on MySQL, which may have holes, or the last GTID of
 * each domain on MariaDB. Immutable.
 */
export interface Executed {
  readonly text: string;
  contains(gtid: string | SplitGtid): boolean;
  /** Whether this set includes another one, given as text. */
  covers(executed: string): boolean;
}

/** A GTID as its prefix and its final number. Splitting a text costs more than all other uses of a GTID together. */
export class SplitGtid {
  constructor(
    readonly source: string,
    readonly number: string,
  ) {}

  get text(): string {
    return this.source + this.number;
  }
}

/** Adds a GTID to the text of an executed set. */
export function withGtid(executed: string, gtid: string): string {
  // MySQL merges on reading; MariaDB keeps one entry per domain, and the new one replaces it.
  if (gtid.includes(':')) return executed === '' ? gtid : `${executed},${gtid}`;
  const [domain] = gtid.split('-');
  const others = executed.split(',').filter((entry) => entry !== '' && entry.split('-')[0] !== domain);
  return [...others, gtid].join(',');
}

/** A MariaDB GTID. */
export interface DomainGtid {
  readonly domain: string;
  /** The id of the server that first logged the transaction. */
  readonly origin: string;
  readonly sequence: bigint;
  readonly text: string;
}

/** The MariaDB GTIDs in a list. */
export function parseDomains(list: string): DomainGtid[] {
  return list.split(',').flatMap((entry) => {
    const [text, domain = '', origin = '', sequence = ''] = /^(\d+)-(\d+)-(\d+)$/.exec(entry.trim()) ?? [];
    return text === undefined ? [] : [{ domain, origin, sequence: BigInt(sequence), text }];
  });
}

/** Reads the text that `toString` or the server printed; throws `MYSQL_POSITION` for any other. */
export function parseExecuted(flavour: Flavour, text: string): Executed {
  return flavour === 'mysql' ? mysqlSet(text) : mariadbPosition(text);
}

/** zongji normalises the set. `contains` runs for every transaction, and is faster on intervals taken from the text. */
function mysqlSet(given: string): Executed {
  const text = setText(given);
  const intervals = intervalsOf(text);
  return {
    text,
    contains: (gtid) => {
      const { source, number } = splitGtid('mysql', gtid);
      for (const { first, last } of intervals.get(source) ?? [])
        if (compareNumbers(first, number) <= 0 && compareNumbers(number, last) <= 0) return true;
      return false;
    },
    // A subset leaves the union unchanged.
    covers: (executed) => executed === '' || setText(text === '' ? executed : `${text},${executed}`) === text,
  };
}

/** The canonical text of a set: merged and sorted. */
function setText(given: string): string {
  return mutable('mysql', given).toString();
}

interface Interval {
  readonly first: string;
  readonly last: string;
}

/** The intervals of `uuid:1-3:5:tag:1-2,…`, by the prefix (UUID and tag) of their GTIDs. */
function intervalsOf(text: string): Map<string, Interval[]> {
  const intervals = new Map<string, Interval[]>();
  for (const entry of text.split(',')) {
    const [uuid = '', ...parts] = entry.split(':');
    let source = `${uuid}:`;
    for (const part of parts) {
      const isTag = !/^\d/.test(part);
      if (isTag) source = `${uuid}:${part}:`;
      const [first = '', last = first] = part.split('-');
      if (!isTag) intervals.set(source, [...(intervals.get(source) ?? []), { first, last }]);
    }
  }
  return intervals;
}

function mariadbPosition(text: string): Executed {
  const position = mutable('mariadb', text).toString();
  const last = new Map<string, string>();
  for (const entry of position.split(',')) {
    const [domain = '', , sequence] = entry.split('-');
    if (sequence !== undefined) last.set(domain, sequence);
  }
  // After a failover, another server id continues the numbering of the domain (gtid_strict_mode), so the sequence number
  // alone gives the order.
  const contains = (gtid: string | SplitGtid): boolean => {
    const { source, number } = splitGtid('mariadb', gtid);
    const of = last.get(source.slice(0, source.indexOf('-')));
    return of !== undefined && compareNumbers(number, of) <= 0;
  };
  return {
    text: position,
    contains,
    // Normalise the other position too: `00-1-007` is `0-1-7`.
    covers: (executed) =>
      mutable('mariadb', executed)
        .toString()
        .split(',')
        .every((gtid) => gtid === '' || contains(gtid)),
  };
}

function splitGtid(flavour: Flavour, gtid: string | SplitGtid): SplitGtid {
  if (typeof gtid !== 'string') return gtid;
  const cut = gtid.lastIndexOf(flavour === 'mysql' ? ':' : '-') + 1;
  return new SplitGtid(gtid.slice(0, cut), gtid.slice(cut));
}

/** Orders the texts of whole numbers of any size. */
function compareNumbers(a: string, b: string): number {
  if (a.length !== b.length) return a.length - b.length;
  return a === b ? 0 : a < b ? -1 : 1;
}

/** A Number represents this many digits exactly. */
const EXACT_DIGITS = 15;

/**
 * Tracks the executed set from one transaction to the next. Every position contains its text, so this must be cheap.
 * Transactions are usually consecutive, and then only one number in the text changes. Other cases use zongji's sets.
 */
export class ExecutedGtidTracker {
  readonly #flavour: Flavour;
  #now: GtidMark;
  /**
   * The prefix of the GTIDs that change only the number at which the text is split. Empty if there is no such number.
   */
  #source = '';
  /** MySQL only: the value of that number. */
  #last = 0;

  constructor(flavour: Flavour, text: string) {
    this.#flavour = flavour;
    this.#now = new GtidMark(mutable(flavour, text).toString(), '', '');
  }

  /** The current executed set. */
  mark(): GtidMark {
    return this.#now;
  }

  add(gtid: string | SplitGtid): void {
    const { source, number } = splitGtid(this.#flavour, gtid);
    if (source === this.#source && this.#follows(number)) {
      this.#last += 1;
      this.#now = new GtidMark(this.#now.before, number, this.#now.after);
    } else {
      this.#start(source, number);
    }
  }

  get text(): string {
    return this.#now.text;
  }

  #follows(number: string): boolean {
    // MariaDB keeps the last GTID of a domain, whatever its number. A MySQL interval grows only by the next number.
    if (this.#flavour === 'mariadb') return true;
    return number.length <= EXACT_DIGITS && number === integerText(this.#last + 1);
  }

  /** Adds the GTID, and locates the number in the text that the next GTID of this source will replace. */
  #start(source: string, number: string): void {
    const set = mutable(this.#flavour, this.text);
    addTo(set, source + number);
    const text = set.toString();
    const entries = text.split(',');
    const index = entries.findIndex((entry) => entry.startsWith(source));
    const before = entries.slice(0, index + 1).join(',');
    if (
      index < 0 ||
      !endsWithNumber(this.#flavour, before.slice(before.lastIndexOf(source) + source.length), number)
    ) {
      this.#source = '';
      this.#now = new GtidMark(text, '', '');
      return;
    }
    this.#source = source;
    this.#last = Number(number);
    this.#now = new GtidMark(before.slice(0, -number.length), number, text.slice(before.length));
  }
}

/**
 * Whether the next GTID changes only this number: it ends a domain, or a server's last interval with no tags after it.
 */
function endsWithNumber(flavour: Flavour, rest: string, number: string): boolean {
  if (flavour === 'mariadb') return rest === number;
  return /^[\d:-]+$/.test(rest) && rest.endsWith(`-${number}`);
}

/** An executed set, with its text split around the number that changes. */
export class GtidMark {
  constructor(
    readonly before: string,
    readonly number: string,
    readonly after: string,
  ) {}

  get text(): string {
    return this.before + this.number + this.after;
  }
}

function mutable(flavour: Flavour, text: string): GtidSet | MariadbGtidPosition {
  try {
    return flavour === 'mysql'
      ? GtidSet.parse(text.replaceAll(/\s/g, ''))
      : MariadbGtidPosition.parse(text.trim());
  } catch (cause) {
    throw new MysqlSourceError(
      'MYSQL_POSITION',
      `${JSON.stringify(text)} is not a valid ${flavour === 'mysql' ? 'MySQL' : 'MariaDB'} GTID set.`,
      'Correct the position. If it came from the saved offset, check ' +
        'that the pipeline has not switched between MySQL and MariaDB.',
      { cause },
    );
  }
}

function addTo(set: GtidSet | MariadbGtidPosition, gtid: string): void {
  if (set instanceof GtidSet) {
    set.add(gtid);
    return;
  }
  const [domainId = '0', serverId = '0', seqNo = '0'] = gtid.split('-');
  set.add({ domainId: Number(domainId), serverId: Number(serverId), seqNo });
}
