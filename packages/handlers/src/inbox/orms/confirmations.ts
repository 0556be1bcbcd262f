import type { InboxRecords } from '../common/database.js';

interface Question {
  readonly inbox: string;
  readonly digest: string;
  readonly answer: (isCommitted: boolean) => void;
}

/**
 * Looks for the record of each transaction after its commit.
 *
 * An effect can leave a statement running, as in `audit.save(row).catch(log)`. If that fails between the inbox's check and the
 * ORM's COMMIT, Postgres rolls back, and most ORMs report success. The event would settle without its effect.
 *
 * One query runs at a time, for all commits since the previous one, so its cost falls as the load rises.
 */
export class Confirmations {
  readonly #select: (records: InboxRecords) => Promise<readonly string[]>;
  #waiting: Question[] = [];
  #isAsking = false;

  /** @param select returns the digests that exist */
  constructor(select: (records: InboxRecords) => Promise<readonly string[]>) {
    this.#select = select;
  }

  /** False also if the query has failed. */
  isCommitted(inbox: string, digest: string): Promise<boolean> {
    return new Promise((answer) => {
      this.#waiting.push({ inbox, digest, answer });
      if (!this.#isAsking) void this.#ask();
    });
  }

  async #ask(): Promise<void> {
    this.#isAsking = true;
    for (let [first] = this.#waiting; first !== undefined; [first] = this.#waiting) {
      const { inbox } = first;
      const group = this.#waiting.filter((question) => question.inbox === inbox);
      this.#waiting = this.#waiting.filter((question) => question.inbox !== inbox);
      const digests = group.map(({ digest }) => digest);
      const found = new Set(await this.#select({ inbox, digests }).catch(() => []));
      for (const { digest, answer } of group) answer(found.has(digest));
    }
    this.#isAsking = false;
  }
}
