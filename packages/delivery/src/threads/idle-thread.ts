import { SILENT_LOG } from '../telemetry/logger.js';
import type { InboxQuestion } from './inbox-questions.js';
import type { ThreadSettings } from './messages.js';
import { Thread } from './thread.js';

/**
 * Answers for the handlers of a pipeline that is not running, as `destroy`, a reset and `doctor` need. It keeps the process alive
 * only during a question, because a program that has never started its pipeline need not stop it.
 */
export class IdleThread {
  readonly #thread: Thread;
  readonly #ready: PromiseWithResolvers<void> = Promise.withResolvers();
  #questions = 0;
  hasEnded = false;

  constructor(settings: ThreadSettings) {
    this.#thread = new Thread({
      settings,
      name: 'strandline questions',
      log: SILENT_LOG,
      levels: () => 0,
      ready: this.#ready.resolve,
      onResult: () => undefined,
      ended: ({ error }) => {
        this.hasEnded = true;
        this.#ready.reject(error ?? new Error('The thread has exited.'));
      },
    });
  }

  /** Rejects with the error of a module that cannot be loaded. */
  async ask(question: InboxQuestion): Promise<unknown> {
    this.#questions += 1;
    this.#thread.keepAlive(true);
    try {
      await this.#ready.promise;
      return await this.#thread.ask(question);
    } finally {
      this.#questions -= 1;
      this.#thread.keepAlive(this.#questions > 0);
    }
  }

  close(): Promise<void> {
    return this.#thread.close();
  }
}
