/** The events that are admitted and not settled. */
interface Admitted {
  readonly unsettled: number;
  readonly bytes: number;
}

export interface WindowShare {
  /** Whether the window lacks capacity for one more event plus `spare` further ones. */
  isFull(spare: number): boolean;
  /** Events were settled, so other partitions may have capacity again. */
  settled(): void;
  /** The partition no longer has events in the window. */
  leave(): void;
}

/**
 * The window that the partitions of a process share. Half of it is reserved for them in equal shares, so that a stalled
 * partition cannot block the others. The other half is a common pool, so that a single partition with a backlog is as
 * fast as if it were alone. Together they exceed the window by at most one event each.
 */
export class SharedWindow {
  readonly #events: number;
  readonly #bytes: number;
  readonly #members = new Set<Member>();
  /** The partitions that found the window full, in order of arrival. */
  readonly #waiting = new Set<Member>();

  constructor({ events, bytes }: { readonly events: number; readonly bytes: number }) {
    this.#events = events;
    this.#bytes = bytes;
  }

  /** The number of partitions that share it. */
  get size(): number {
    return this.#members.size;
  }

  /** @param recheck called when a full window may have capacity again */
  join(admitted: Admitted, recheck: () => void): WindowShare {
    const member: Member = {
      admitted,
      recheck,
      isFull: (spare) => this.#isFull(member, spare),
      settled: () => {
        this.#wakeWaiters();
      },
      leave: () => {
        this.#members.delete(member);
        this.#waiting.delete(member);
        // The reserved share of the other partitions has grown.
        for (const other of [...this.#waiting]) other.recheck();
      },
    };
    this.#members.add(member);
    return member;
  }

  #isFull(member: Member, spare: number): boolean {
    const { admitted } = member;
    const reserved = this.#reserved();
    const margin = Math.min(spare, reserved.events >> 3);
    const fits = admitted.unsettled + margin < reserved.events && admitted.bytes < reserved.bytes;
    if (fits || !this.#isPoolExhausted(reserved, spare)) {
      this.#waiting.delete(member);
      return false;
    }
    this.#waiting.add(member);
    return true;
  }

  #reserved(): { readonly events: number; readonly bytes: number } {
    const shares = 2 * this.#members.size;
    return {
      events: Math.max(1, Math.floor(this.#events / shares)),
      bytes: Math.max(1, Math.floor(this.#bytes / shares)),
    };
  }

  #isPoolExhausted(reserved: { readonly events: number; readonly bytes: number }, spare: number): boolean {
    let events = this.#events - this.#members.size * reserved.events;
    let bytes = this.#bytes - this.#members.size * reserved.bytes;
    for (const { admitted } of this.#members) {
      events -= Math.max(0, admitted.unsettled - reserved.events);
      bytes -= Math.max(0, admitted.bytes - reserved.bytes);
    }
    return events <= spare || bytes <= 0;
  }

  /** Wakes the waiting partitions, longest-waiting first, until one of them finds the window full. */
  #wakeWaiters(): void {
    if (this.#waiting.size === 0) return;
    const reserved = this.#reserved();
    for (const member of this.#waiting) {
      if (this.#isPoolExhausted(reserved, 0)) return;
      this.#waiting.delete(member);
      member.recheck();
      if (this.#waiting.has(member)) return;
    }
  }
}

interface Member extends WindowShare {
  readonly admitted: Admitted;
  recheck(): void;
}
