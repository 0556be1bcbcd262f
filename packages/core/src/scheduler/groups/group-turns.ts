import { invariant } from '../../errors/errors.js';
import type { GroupQueue } from '../strands/group.js';
import { LinkedSet } from '../watermark/linked-set.js';
import type { Group, Lane, Strand, StrandQueue } from '../strands/strand.js';

interface GroupSource {
  /** The group of the strand's first event. */
  ofHead(strand: Strand): Group;
  values(): Iterable<Group>;
  /** Brings a group's places up to date, here and in its share of the slots. */
  update(group: Group): void;
  readonly seconds: number;
}

/**
 * The ready strands of one lane, served group by group, and within a group first come first served.
 *
 * Only groups that may start a call stand in line. A group at its limit steps out with all its strands, so it delays no
 * other, and the cost of a pick does not depend on how many strands wait.
 *
 * Turns alone share the starts of calls and not their time: if A's calls take 10 s and B's 10 ms, A soon has every slot,
 * and B gets a call only when one of A's ends. So a group that has more than an equal share of the slots is passed over.
 */
export class GroupTurns implements StrandQueue {
  readonly #lane: Lane;
  readonly #groups: GroupSource;
  readonly #concurrency: number;
  readonly #line = new LinkedSet<GroupQueue<Strand>>();
  #size = 0;

  /** @param concurrency the slots that the groups share */
  constructor(lane: Lane, groups: GroupSource, concurrency: number) {
    this.#lane = lane;
    this.#groups = groups;
    this.#concurrency = concurrency;
  }

  /** The strands of the groups that may start a call. */
  get size(): number {
    return this.#size;
  }

  get first(): Strand | null {
    return this.#next()?.first ?? null;
  }

  /** The groups that may start a call, in their order. */
  *groups(): Generator<Group> {
    for (const { group } of this.#line) yield group;
  }

  push(strand: Strand): void {
    const group = (strand.group = this.#groups.ofHead(strand));
    group[this.#lane].push(strand);
    this.#groups.update(group);
  }

  shift(): Strand | null {
    const queue = this.#next();
    if (queue === null) return null;
    const strand = queue.shift();
    this.#line.remove(queue);
    this.#join(queue);
    this.#groups.update(queue.group);
    return strand;
  }

  remove(parts: readonly { readonly strand: Strand }[]): void {
    for (const part of parts) {
      const { group } = part.strand;
      invariant(group !== undefined, 'a ready strand has no group');
      group[this.#lane].remove([part]);
      this.#groups.update(group);
    }
  }

  toArray(): Strand[] {
    return [...this.#line].flatMap((queue) => queue.toArray());
  }

  withdraw(fits: (strand: Strand) => boolean): Strand[] {
    return [...this.#groups.values()].flatMap((group) => {
      const withdrawn = group[this.#lane].withdraw(fits);
      this.#groups.update(group);
      return withdrawn;
    });
  }

  /** Puts a group at the end of the line or takes it out, after its strands or its limits have changed. */
  update(group: Group): void {
    const queue = this.#lane === 'live' ? group.live : group.stored;
    const runnable = group.waits ? 0 : queue.size;
    if (queue.runnable === 0 && runnable > 0) this.#join(queue);
    else if (queue.runnable > 0 && runnable === 0) this.#line.remove(queue);
    this.#size += runnable - queue.runnable;
    queue.runnable = runnable;
  }

  #join(queue: GroupQueue<Strand>): void {
    queue.since = this.#groups.seconds;
    this.#line.add(queue);
  }

  #next(): GroupQueue<Strand> | null {
    const { oldest, size } = this.#line;
    const share = Math.ceil(this.#concurrency / size);
    for (let queue = oldest; queue !== null; queue = queue.newer)
      if (queue.group.running - queue.group.stuck <= share) return queue;
    return oldest;
  }
}
