import type { FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { openUnlinked } from '@strandline/core/files';
import { leaseRenewal } from '@strandline/source-kit';
import type { MysqlClient } from '@strandline/sql';
import { MysqlSourceError } from '../config/errors.js';
import { leaseSeconds, NO_IDLE_LIMIT } from './connection.js';

/*
 * The server ends a scan whose client is silent, or does not read, for the time of `scanLease`. It cannot tell a frozen process from
 * one that waits for a slow consumer, so this file keeps a healthy process from looking like that.
 */

/** Prepares a session for a transaction with a snapshot. It lasts as long as this process runs, and cannot be used again. */
export async function leaseSnapshot(sql: MysqlClient): Promise<void> {
  await sql.run('set session transaction isolation level repeatable read');
  await sql.run(`set session wait_timeout = ${leaseSeconds(sql.queryTimeout)}`);
  const renew = async (): Promise<never> => {
    for (;;) {
      await sleep(leaseRenewal(sql.queryTimeout), undefined, { ref: false });
      // The driver queues it behind a running query, which may take any time.
      await sql.run('do 0', Infinity);
    }
  };
  // It ends with the connection, whose user sees the next query fail.
  renew().catch(() => undefined);
}

/** Holds locks only for `work`, which must wait for nothing but the server, and must release them. After an error, close the session. */
export async function withLease<T>(sql: MysqlClient, work: () => Promise<T>): Promise<T> {
  await sql.run(`set session wait_timeout = ${leaseSeconds(sql.queryTimeout)}`);
  const result = await work();
  await sql.run(`set session ${NO_IDLE_LIMIT}`);
  return result;
}

/**
 * Passes on the pages of one query. Once the consumer has kept them waiting for `patience` milliseconds in all, the rest are read into a
 * temporary file. A limit for each page would not do: the server can write again only when megabytes of buffers have emptied.
 */
export async function* spoolIfSlow(
  pages: AsyncGenerator<string[]>,
  patience: number,
): AsyncGenerator<string[]> {
  const rest: { spooled?: Promise<Spooled> } = {};
  const begin = (): void => {
    (rest.spooled ??= spool(pages)).catch(() => undefined);
  };
  try {
    for (let left = patience; rest.spooled === undefined;) {
      const next = await pages.next();
      if (next.done === true) return;
      const [began, timer] = [performance.now(), setTimeout(begin, left)];
      try {
        yield next.value;
      } finally {
        clearTimeout(timer);
      }
      left -= performance.now() - began;
      if (left <= 0) begin();
    }
    const { file, lengths } = await rest.spooled;
    let position = 0;
    for (const length of lengths) {
      const { buffer } = await file.read(Buffer.alloc(length), 0, length, position);
      position += length;
      yield JSON.parse(buffer.toString()) as string[];
    }
  } finally {
    rest.spooled?.then(({ file }) => file.close()).catch(() => undefined);
  }
}

interface Spooled {
  readonly file: FileHandle;
  /** The bytes of each page. */
  readonly lengths: readonly number[];
}

async function spool(pages: AsyncGenerator<string[]>): Promise<Spooled> {
  const file = await openUnlinked().catch(cannotWrite);
  const lengths: number[] = [];
  try {
    for await (const page of pages) {
      const bytes = Buffer.from(JSON.stringify(page));
      await file.writeFile(bytes).catch(cannotWrite);
      lengths.push(bytes.length);
    }
    return { file, lengths };
  } catch (error) {
    await file.close();
    throw error;
  }
}

function cannotWrite(cause: NodeJS.ErrnoException): never {
  throw new MysqlSourceError(
    'MYSQL_QUERY',
    `Cannot write the ids of a long scan to a temporary file in ${tmpdir()} (${cause.code ?? 'unknown'}).`,
    'Set TMPDIR to a writable directory with about 50 bytes free for each outbox row.',
    { cause },
  );
}
