import type pg from 'pg';
import { endClient } from '@strandline/sql';
import { temporarySlotName } from '../catalog/create-slot.js';
import { socketOf, type Connector } from '../connection/connection.js';

/** Runs statements that have no deadline. Aborting the signal ends the session. */
export async function abortable<T>(sql: pg.Client, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  signal.throwIfAborted();
  const abort = (): void => {
    socketOf(sql).destroy();
  };
  signal.addEventListener('abort', abort, { once: true });
  try {
    return await work();
  } finally {
    signal.removeEventListener('abort', abort);
  }
}

/** Runs `work` in its own session, where it can make temporary copies of a slot and decode them. */
export async function withSlotCopies<T>(
  connector: Connector,
  signal: AbortSignal,
  work: (sql: pg.Client, copy: (slot: string, plugin: string) => Promise<string>) => Promise<T>,
): Promise<T> {
  const sql = await connector.sql();
  const copies: string[] = [];
  const copy = async (slot: string, plugin: string): Promise<string> => {
    const name = temporarySlotName(slot);
    await sql.query('select pg_copy_logical_replication_slot($1, $2, true, $3)', [slot, name, plugin]);
    copies.push(name);
    return name;
  };
  try {
    return await abortable(sql, signal, async () => {
      // A temporary slot belongs to a server connection, which a pooler could otherwise change between two statements.
      await sql.query('begin isolation level read committed');
      const result = await work(sql, copy);
      // The server drops them only some time after the session ends, and the caller may need a free slot at once.
      for (const name of copies) await sql.query('select pg_drop_replication_slot($1)', [name]);
      await sql.query('commit');
      return result;
    });
  } finally {
    await endClient(sql);
  }
}
