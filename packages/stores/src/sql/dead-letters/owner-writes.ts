import type { DeadLetterFence, StoredCheckpoint } from '@strandline/core';
import type { SqlSession } from '../database/dialect.js';
import { toProgressColumn } from './owner-progress.js';
import { fencedOwner, type Owner } from './owner-row.js';
import type { Tables } from './tables.js';
import type { Transactions } from '../database/transactions.js';

/** The writes that the database has acknowledged to the owner of one epoch. */
interface Acknowledged {
  readonly epoch: number;
  readonly server: string;
  writes: number;
}

type Work<T> = (session: SqlSession, owner: Owner) => Promise<T>;

/**
 * Runs an owner's transactions. They are fenced by a newer epoch, and by a database that has lost acknowledged writes:
 * the owner's view of the tables is then wrong, and it must claim again.
 */
export class OwnerWrites {
  readonly #transactions: Transactions;
  readonly #tables: Tables;
  readonly #acknowledged = new Map<string, Acknowledged>();

  constructor(transactions: Transactions, tables: Tables) {
    this.#transactions = transactions;
    this.#tables = tables;
  }

  claimed({ pipeline, epoch, server, progress }: Owner): void {
    if (this.#acknowledged.get(pipeline)?.epoch === epoch) return;
    this.#acknowledged.set(pipeline, { epoch, server, writes: progress.writes });
  }

  /**
   * @param settles whether the write records that events are handled. Another server may lack their inbox effects although it
   * has every write counted here, so it gets no such write.
   */
  run<T>(fence: DeadLetterFence, work: Work<T>, settles = false): Promise<T | 'fenced'> {
    return this.#run(fence, work, settles);
  }

  checkpoint(fence: DeadLetterFence, checkpoint: StoredCheckpoint): Promise<'stored' | 'fenced'> {
    return this.#run(fence, () => Promise.resolve('stored' as const), true, checkpoint);
  }

  async #run<T>(
    fence: DeadLetterFence,
    work: Work<T>,
    settles: boolean,
    checkpoint?: StoredCheckpoint,
  ): Promise<T | 'fenced'> {
    const found = this.#acknowledged.get(fence.pipeline);
    const known = found?.epoch === fence.epoch ? found : undefined;
    const { result, writes } = await this.#transactions.run(async (session) => {
      const owner = await fencedOwner(session, this.#tables, fence);
      if (owner === 'fenced' || (known !== undefined && hasLost(owner, known, settles)))
        return { result: 'fenced' as const, writes: 0 };
      const done = await work(session, owner);
      const { progress } = owner;
      const next = {
        ...progress,
        writes: progress.writes + 1,
        checkpoint: checkpoint ?? progress.checkpoint,
      };
      await session.run(`update ${this.#tables.owners} set watermark = ? where id = ?`, [
        toProgressColumn(next),
        owner.id,
      ]);
      return { result: done, writes: next.writes };
    });
    if (known !== undefined) known.writes = Math.max(known.writes, writes);
    return result;
  }
}

function hasLost(owner: Owner, known: Acknowledged, needsSameServer: boolean): boolean {
  if (owner.epoch < known.epoch || owner.progress.writes < known.writes) return true;
  return needsSameServer && owner.server !== known.server;
}
