import type { ThreadCall } from './call.js';
import type { Supervisor } from './supervisor.js';

/** The most suspects that run at once. Each needs a thread with its own heap and its own connections. */
const MAX_RUNNING = 4;
/** Milliseconds for which an idle thread is kept, because loading the modules may take longer than a call's timeout. */
const IDLE_TIMEOUT = 10_000;

/**
 * Runs each suspect alone in an extra thread. A suspect that ends this thread too is identified for certain and affects
 * no other call, and a slow one delays only other suspects. Without suspects there are no such threads.
 */
export class Quarantine {
  readonly #newSupervisor: () => Supervisor;
  /** First come, first served. */
  readonly #waiting = new Set<ThreadCall>();
  /** All supervisors that are not closed yet. */
  readonly #supervisors = new Set<Supervisor>();
  /** The idle supervisors, with the timers that close them. */
  readonly #free = new Map<Supervisor, NodeJS.Timeout>();
  #running = 0;
  #isClosed = false;

  constructor(newSupervisor: () => Supervisor) {
    this.#newSupervisor = newSupervisor;
  }

  call(call: ThreadCall): Promise<unknown> {
    this.#waiting.add(call);
    call.ctx.onAbort(() => {
      if (this.#waiting.delete(call)) call.putBack();
    });
    this.#startWaiting();
    return call.ended;
  }

  /** Requeues all calls and accepts no more. Resolves when all threads have exited. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#startWaiting();
    await Promise.all([...this.#supervisors].map((supervisor) => this.#end(supervisor)));
  }

  #startWaiting(): void {
    for (const call of this.#waiting) {
      if (this.#isClosed) call.putBack();
      else if (this.#running < MAX_RUNNING) void this.#run(call);
      else return;
      this.#waiting.delete(call);
    }
  }

  async #run(call: ThreadCall): Promise<void> {
    const [supervisor = this.#newSupervisor()] = this.#free.keys();
    this.#removeFromFree(supervisor);
    this.#supervisors.add(supervisor);
    this.#running += 1;
    // The caller gets the outcome from `call.ended`.
    await supervisor.call(call).catch(() => undefined);
    this.#running -= 1;
    // The next suspect should not wait for a restart that this one has caused.
    if (this.#isClosed || supervisor.isInBackoff) void this.#end(supervisor);
    else
      this.#free.set(
        supervisor,
        setTimeout(() => void this.#end(supervisor), IDLE_TIMEOUT),
      );
    this.#startWaiting();
  }

  #removeFromFree(supervisor: Supervisor): void {
    clearTimeout(this.#free.get(supervisor));
    this.#free.delete(supervisor);
  }

  async #end(supervisor: Supervisor): Promise<void> {
    this.#removeFromFree(supervisor);
    await supervisor.close();
    this.#supervisors.delete(supervisor);
  }
}
