import type { DeadLetterFence } from '@strandline/core';
import type { SqlSession } from '../database/dialect.js';
import { LettersError } from '../database/errors.js';
import { progressOf, type OwnerProgress } from './owner-progress.js';
import { integerOf, textOrNull } from '../database/row.js';
import { VERSION, versionError, type Tables } from './tables.js';
import { hashOf } from '../database/text.js';

/** A pipeline's row in the owners table. */
export interface Owner {
  readonly id: number;
  /** The pipeline's name. */
  readonly pipeline: string;
  /** The highest epoch that has claimed it. */
  readonly epoch: number;
  /** The owner of that epoch has begun to call handlers, and has not shut down gracefully. */
  readonly running: boolean;
  readonly progress: OwnerProgress;
  /** Differs after a failover of the database. */
  readonly server: string;
  /** `CrashRecord.inARow` at the last claim. */
  readonly crashes: number;
  /** The event that was being handled in isolation at the last of those crashes. */
  readonly crashSuspect: string | null;
  readonly suspect: string | null;
  /** Dead letters that are waiting or skipped. `limits.inAll` applies to this count. */
  readonly held: number;
  /** The next sequence number at the back of the queue. */
  readonly nextPlace: number;
  /** The lowest sequence number so far. Dead letters that go to the front get lower ones. */
  readonly firstPlace: number;
}

/**
 * Locks a pipeline's row until the transaction ends. Every change does this first, which serializes the changes of one
 * pipeline and rules out deadlocks between them.
 */
export async function lockOwner(
  session: SqlSession,
  { owners, name, dialect }: Tables,
  pipeline: string,
): Promise<Owner | null> {
  const { rows } = await session.run(
    `select o.*, ${dialect.server} as server from ${owners} o where pipeline_hash = ? for update`,
    [hashOf(pipeline)],
  );
  const [row] = rows;
  if (row === undefined) return null;
  const version = integerOf(row, 'version');
  if (version !== VERSION) throw versionError(name, version);
  return {
    id: integerOf(row, 'id'),
    pipeline,
    epoch: integerOf(row, 'epoch'),
    running: integerOf(row, 'running') === 1,
    progress: progressOf(row),
    server: String(row['server']),
    crashes: integerOf(row, 'crashes'),
    crashSuspect: textOrNull(row, 'crash_suspect'),
    suspect: textOrNull(row, 'suspect'),
    held: integerOf(row, 'held'),
    nextPlace: integerOf(row, 'next_place'),
    firstPlace: integerOf(row, 'first_place'),
  };
}

/** Locks the row, or returns `fenced` if a later epoch has claimed it. */
export async function fencedOwner(
  session: SqlSession,
  tables: Tables,
  fence: DeadLetterFence,
): Promise<Owner | 'fenced'> {
  const owner = await lockOwner(session, tables, fence.pipeline);
  if (owner === null) {
    throw new LettersError(
      'LETTERS_SCHEMA',
      `The dead-letter table at ${tables.name} no longer has a row for pipeline ${JSON.stringify(fence.pipeline)}. ` +
        'It was emptied while the pipeline was running.',
      'Restart the pipeline. The deleted dead letters are lost unless you restore them from a backup.',
    );
  }
  return owner.epoch > fence.epoch ? 'fenced' : owner;
}

/** Saves the count of dead letters and both sequence numbers. */
export async function saveCounts(session: SqlSession, { owners }: Tables, owner: Owner): Promise<void> {
  await session.run(`update ${owners} set held = ?, next_place = ?, first_place = ? where id = ?`, [
    owner.held,
    owner.nextPlace,
    owner.firstPlace,
    owner.id,
  ]);
}
