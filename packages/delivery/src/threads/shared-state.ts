/** A worker's state in shared memory, which the main thread can read even when the worker is blocked or has exited. */
export class SharedState {
  /** A counter that a timer in the worker increments several times per `hangTimeout`. */
  static readonly HEARTBEAT = 0;
  /** The id of the call that started last; 0 before the first. Calls start in the order of their ids. */
  static readonly BEGUN = 1;
  /** The id of the call whose handler is on the stack; 0 between calls. */
  static readonly CALLING = 2;
  /** The number of log lines that the main thread has read. */
  static readonly LINES = 3;

  readonly #words: Uint32Array;

  constructor(readonly memory = new SharedArrayBuffer(16)) {
    this.#words = new Uint32Array(memory);
  }

  read(cell: number): number {
    return Atomics.load(this.#words, cell);
  }

  write(cell: number, value: number): void {
    Atomics.store(this.#words, cell, value);
  }

  count(cell: number): void {
    Atomics.add(this.#words, cell, 1);
  }
}

/** Whether a call has started, given the id of the call that started last. Ids have 32 bits and wrap around. */
export function hasBegun(id: number, begun: number): boolean {
  return ((id - begun) | 0) <= 0;
}

/** Skips 0, which means "no call". */
export function nextId(id: number): number {
  return id === 0xffff_ffff ? 1 : id + 1;
}
