import type { OutboxEvent } from '@strandline/core';

export type EventName = Pick<OutboxEvent, 'key' | 'id'>;

/** More than a fast pipeline handles between two writes of its history. */
const REMEMBERED = 16_384;

/** The events that this process has handled last, which the history may not have yet. */
export class HandledEvents {
  /** Called with the digest of each event, when its handler has succeeded. */
  listener: ((digest: number) => void) | null = null;
  /** Digests instead of strings, which would outlive the young generation. */
  #digests: Float64Array | null = null;
  #next = 0;

  readonly add = (event: EventName): void => {
    const digest = digestOf(event);
    (this.#digests ??= new Float64Array(REMEMBERED))[this.#next] = digest;
    this.#next = (this.#next + 1) % REMEMBERED;
    this.listener?.(digest);
  };

  has(digest: number): boolean {
    return this.#digests?.includes(digest) === true;
  }

  /** To be called when a session ends: a failover may have taken the effects of its events. */
  clear(): void {
    this.#digests = null;
  }
}

/** A hash of 53 bits. The chance that a given event shares it with a remembered one is below 2 in 10^12. */
export function digestOf({ key, id }: EventName): number {
  let low = 0x811c9dc5 ^ key.length;
  let high = 0x9e3779b9;
  for (let index = 0; index < key.length + id.length; index += 1) {
    const code = index < key.length ? key.charCodeAt(index) : id.charCodeAt(index - key.length);
    low = Math.imul(low ^ code, 0x85ebca6b);
    low ^= low >>> 15;
    high = Math.imul(high + low, 0xc2b2ae35);
    high ^= high >>> 13;
  }
  return (high >>> 11) * 2 ** 32 + (low >>> 0);
}
