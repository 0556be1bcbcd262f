import type { DueWitnesses, Witness, Witnesses } from '@strandline/core';

/** A transaction is given all witnesses once this many were added since the last such one, or these milliseconds have passed. */
const SWEEP_AFTER = 32;
const SWEEP_INTERVAL = 100;
/** The most witnesses of the kind `found`. A redelivery adds one for each event, and they replace none. */
const MAX_FOUND = 64;
/** Each inbox needs at least one. Beyond this the oldest is dropped, so that the checkpoint stays below 64 kB. */
const MAX_WITNESSES = 500;

interface Entry {
  readonly witness: Witness;
  /** The key whose effects it stands for; null for any. */
  readonly key: string | null;
  /** A replay has stored it, and may withdraw it. The checkpoint therefore leaves it out. */
  readonly isAdopted?: true;
}

/**
 * Keeps witnesses that together stand for every effect of the pipeline's inboxes, and keeps them few.
 *
 * Concurrent transactions commit in an unknown order, so the last one to return does not stand for the others. But it would be slow to
 * check them all in each transaction. A transaction therefore checks, and replaces, only the witness of its own key. Now and then one
 * is a _sweep_, which checks and replaces all. Every transaction also checks the witness of the last sweep:
 *
 *     transaction   checks        the witnesses afterwards
 *     a1 (sweep)    nothing       a1 for any key
 *     b1            a1            a1 for any key, b1 for b
 *     c1            a1            a1 for any key, b1 for b, c1 for c
 *     b2            a1, b1        a1 for any key, c1 for c, b2 for b
 *     d1 (sweep)    a1, c1, b2    d1 for any key
 *
 * So a key gets no effect on a database that lacks one of its earlier effects. Keys are not saved, so an inherited witness is for any key.
 */
export class SessionWitnesses implements Witnesses {
  /** It grows with every change. */
  revision = 0;
  /** By `nameOf`, the oldest first. */
  readonly #entries = new Map<string, Entry>();
  #added = 0;
  #sweptAt = -Infinity;

  /** @param saved as `text` has returned it. Several can be joined with spaces. */
  constructor(saved = '') {
    for (const one of saved.split(' ').filter(Boolean)) {
      const [inbox = '', home = '', digest = '', at, since, kind] = one.split(',');
      const times = { at: Number(at), since: Number(since) };
      const witness = { inbox, home, digest, ...times, kind: kind as Witness['kind'], isInherited: true };
      this.#entries.set(nameOf(witness), { witness, key: null });
    }
  }

  get own(): Witness[] {
    return [...this.#entries.values()].flatMap(({ witness, isAdopted }) => (isAdopted ? [] : witness));
  }

  /** Undefined if there is none. */
  get text(): string | undefined {
    const texts = this.own.map(({ inbox, home, digest, at, since, kind }) =>
      [inbox, home, digest, at, since, kind].join(),
    );
    return texts.join(' ') || undefined;
  }

  /** Requires the witnesses that replays have stored, in place of those of the last call. */
  adopt(witnesses: readonly Witness[] = []): void {
    for (const [name, { isAdopted }] of this.#entries) if (isAdopted) this.#entries.delete(name);
    for (const one of witnesses)
      this.#entries.getOrInsert(nameOf(one), {
        witness: { ...one, isInherited: true },
        key: null,
        isAdopted: true,
      });
  }

  due(events: readonly { readonly key: string }[]): DueWitnesses {
    if (this.#entries.size === 0) return NONE_DUE;
    const now = performance.now();
    const own = events[0]?.key ?? null;
    const isSweep =
      this.#added >= SWEEP_AFTER ||
      now - this.#sweptAt >= SWEEP_INTERVAL ||
      // The sweeps may all have gone to another inbox or route.
      this.#entries.size > MAX_WITNESSES / 2 ||
      events.some(({ key }) => key !== own);
    if (isSweep) [this.#added, this.#sweptAt] = [0, now];
    const witnesses: Witness[] = [];
    for (const { witness, key } of this.#entries.values())
      if (isSweep || key === null || key === own) witnesses.push(witness);
    return { key: isSweep ? null : own, witnesses };
  }

  add(witness: Witness, { key, witnesses: checked }: DueWitnesses): void {
    const entries = this.#entries;
    if (witness.kind === 'applied') {
      for (const name of checked.map(nameOf)) {
        const entry = entries.get(name);
        if (entry?.witness.kind !== 'late' && (key === null || entry?.key === key)) entries.delete(name);
      }
    } else if (witness.kind === 'late') this.#keepLast(0, witness);
    else this.#keepLast(MAX_FOUND - 1, witness);
    // An event that is skipped may have a witness already, which stands for more.
    const name = nameOf(witness);
    if (!entries.has(name)) entries.set(name, { witness, key: witness.kind === 'late' ? null : key });
    const [oldest = ''] = entries.keys();
    if (entries.size > MAX_WITNESSES) entries.delete(oldest);
    this.#added += 1;
    this.revision += 1;
  }

  /** Of the witnesses of this one's inbox and kind. */
  #keepLast(count: number, { inbox, kind }: Witness): void {
    const same = [...this.#entries].filter(
      ([, { witness }]) => witness.inbox === inbox && witness.kind === kind,
    );
    for (const [name] of same.slice(0, Math.max(0, same.length - count))) this.#entries.delete(name);
  }
}

export const NONE_DUE: DueWitnesses = { key: null, witnesses: [] };

function nameOf({ inbox, digest, kind }: Witness): string {
  return kind === 'late' ? `${inbox} ${digest} late` : `${inbox} ${digest}`;
}
