import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from './operation.js';
import type { Row } from './verdict.js';

const BACKGROUND_KEYS = ['a', 'b'];
/** Milliseconds between a background writer's transactions. */
const PACE = 20;

/** The application. Each key has one writer, so its ids ascend in commit order. No id is reused, even after a restore. */
export class Load {
  readonly #cluster: Cluster;
  readonly #committed = new Map<number, Row>();
  #lastId = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  async write(transactions = 3): Promise<void> {
    for (let done = 0; done < transactions; done += 1) await this.#insert('foreground');
  }

  /** Writes in the background until `work` ends. */
  async during(work: () => Promise<void>): Promise<void> {
    const done = new AbortController();
    const writers = BACKGROUND_KEYS.map(async (key) => {
      while (!done.signal.aborted) {
        // The server or the table may be away. If the insert committed anyway, `committed` finds it.
        await this.#insert(key).catch(() => undefined);
        await sleep(PACE);
      }
    });
    try {
      await work();
    } finally {
      done.abort();
      await Promise.all(writers);
    }
  }

  /** Every row that was acknowledged or seen in the table, and those of them that are in the table now. */
  async committed(): Promise<{ ever: Row[]; remaining: Row[] }> {
    const rows = await this.#cluster.sql('select id, aggregate_id from outbox');
    const remaining = rows.map((row) => ({ id: Number(row['id']), key: String(row['aggregate_id']) }));
    for (const row of remaining) this.#committed.set(row.id, row);
    return { ever: [...this.#committed.values()], remaining };
  }

  async #insert(key: string): Promise<void> {
    const ids = [++this.#lastId, ++this.#lastId];
    const values = ids.map((id) => `(${id}, '${key}', 'type-${id}', '{}')`);
    await this.#cluster.sql(`insert into outbox (id, aggregate_id, type, payload) values ${values.join()}`);
    for (const id of ids) this.#committed.set(id, { id, key });
  }
}
