import { parseDomains, type DomainGtid } from '../position/gtids.js';

/**
 * `broken`: the log does not continue the start position. `skips`: numbers are missing further on, which a replication
 * filter or a statement without effect also causes.
 */
type SequenceStep = 'follows' | 'skips' | 'broken';

/**
 * Checks MariaDB's sequence numbers. The server does not: asked to continue after a transaction that it never logged, it
 * starts with the next one that it has.
 */
export class DomainSequences {
  readonly #start: ReadonlyMap<string, DomainGtid>;
  readonly #changedServer: boolean;
  readonly #own: string | null;
  /** The highest number of each domain so far, including a replica's own transactions. */
  readonly #highest = new Map<string, bigint>();
  readonly #continued = new Set<string>();

  /**
   * @param changedServer the start position was taken in another server's log
   * @param own the id of a server whose own transactions may skip numbers
   */
  constructor(executed: string, changedServer: boolean, own: string | null = null) {
    this.#own = own;
    this.#start = new Map(parseDomains(executed).map((gtid) => [gtid.domain, gtid]));
    this.#changedServer = changedServer;
    for (const { domain, sequence } of this.#start.values()) this.#raise(domain, sequence);
  }

  /** Records a Gtid_list event: the last transaction of every domain and origin at this point of the log. */
  listed(state: string): void {
    const gtids = parseDomains(state);
    for (const { domain, sequence } of gtids)
      if (gtids.some(({ text }) => text === this.#start.get(domain)?.text)) this.#raise(domain, sequence);
  }

  /** Records the next transaction. */
  step(gtid: string): SequenceStep {
    const domain = gtid.slice(0, gtid.indexOf('-'));
    const sequence = BigInt(gtid.slice(gtid.lastIndexOf('-') + 1));
    const skips = sequence > (this.#highest.get(domain) ?? 0n) + 1n;
    // Positions of two servers are ordered by sequence number, so a lower number would be mistaken for an event that
    // was handled.
    const repeats = sequence <= (this.#start.get(domain)?.sequence ?? 0n);
    if (this.#changedServer && (repeats || (skips && !this.#continued.has(domain)))) return 'broken';
    this.#continued.add(domain);
    this.#raise(domain, sequence);
    return skips && gtid.split('-')[1] !== this.#own ? 'skips' : 'follows';
  }

  #raise(domain: string, sequence: bigint): void {
    if (sequence > (this.#highest.get(domain) ?? 0n)) this.#highest.set(domain, sequence);
  }
}
