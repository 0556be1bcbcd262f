import type { Group } from '../strands/strand.js';

/**
 * A part of the handler slots that several groups share. The groups that want to start a call queue here, and only as many
 * as there are free slots in the part stand in the turns. So the cost of a call does not depend on how many groups wait.
 *
 * The queue is ordered by each group's last call, and not by its arrival. The keys of a large group are loaded from the
 * dead-letter table and unloaded again every second, so it would keep losing its place to groups that stay in memory.
 */
export class GroupShare {
  readonly #limit: number;
  readonly #changed: (group: Group) => void;
  /** The slots that each group holds, and their sum. A group brings its running calls along, so that can exceed the limit. */
  readonly #slots = new Map<Group, number>();
  #used = 0;
  readonly #queue: Group[] = [];
  /** For each queued group, the `lastCall` by which it was placed. */
  readonly #places = new Map<Group, number>();
  /** This many groups at the front of the queue may start a call. */
  #admitted = 0;

  /** @param changed called when a group's `awaitsShare` has changed */
  constructor(limit: number, changed: (group: Group) => void) {
    this.#limit = limit;
    this.#changed = changed;
  }

  get hasRoom(): boolean {
    return this.#used < this.#limit;
  }

  /** To be called when a group joins, and whenever its calls, strands or limits change. */
  update(group: Group): void {
    const wantsCall = group.hasReady && !group.isAtLimit;
    this.#count(group, group.unproven);
    if (!wantsCall || this.#places.get(group) !== group.lastCall) this.#dequeue(group);
    if (wantsCall && !this.#places.has(group)) this.#enqueue(group);
    this.#admit();
  }

  leave(group: Group): void {
    this.#count(group, 0);
    this.#dequeue(group);
    this.#admit();
  }

  #count(group: Group, slots: number): void {
    this.#used += slots - (this.#slots.get(group) ?? 0);
    if (slots === 0) this.#slots.delete(group);
    else this.#slots.set(group, slots);
  }

  #enqueue(group: Group): void {
    const index = this.#queue.findLastIndex(({ lastCall }) => lastCall <= group.lastCall) + 1;
    this.#queue.splice(index, 0, group);
    this.#places.set(group, group.lastCall);
    if (index < this.#admitted) this.#admitted += 1;
    else group.awaitsShare = true;
  }

  #dequeue(group: Group): void {
    if (!this.#places.delete(group)) return;
    this.#queue.splice(this.#queue.indexOf(group), 1);
    if (!group.awaitsShare) this.#admitted -= 1;
    group.awaitsShare = false;
  }

  #admit(): void {
    const before = this.#admitted;
    const after = Math.max(0, Math.min(this.#limit - this.#used, this.#queue.length));
    this.#admitted = after;
    for (const group of this.#queue.slice(Math.min(before, after), Math.max(before, after))) {
      group.awaitsShare = after < before;
      this.#changed(group);
    }
  }
}
