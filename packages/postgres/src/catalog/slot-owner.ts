import { setTimeout as sleep } from 'node:timers/promises';
import type { OpenRequest } from '@strandline/core';
import type pg from 'pg';
import { codeOf } from '@strandline/sql';
import { applicationNamePrefix, type Connector } from '../connection/connection.js';
import { PostgresSourceError } from '../config/errors.js';
import { readSlot, type SlotReader } from './slot.js';

/** Milliseconds between polls of a slot that another process holds. It allows a take-over within a second. */
const POLL_INTERVAL = 300;

const OBJECT_IN_USE = '55006';

export function isSlotInUse(error: unknown): boolean {
  return codeOf(error) === OBJECT_IN_USE;
}

interface SlotWait {
  readonly connector: Connector;
  readonly slot: string;
  readonly pipeline: string;
  readonly mode: 'wait' | 'fail';
  readonly standby: OpenRequest['standby'];
  readonly signal: AbortSignal;
}

/**
 * Waits until the slot is free. The slot is the pipeline's lock, so this process
 * stands by while another one holds it.
 */
export async function waitForSlot(wait: SlotWait): Promise<void> {
  const { connector, slot, pipeline } = wait;
  let reported: string | null = null;
  for (;;) {
    wait.signal.throwIfAborted();
    const holder = await connector.poll(
      (sql) => findForeignHolder(sql, slot, connector, pipeline),
      wait.signal,
    );
    if (holder === null) return;
    if (wait.mode === 'fail') throw slotInUse(slot, holder);
    if (reported !== holder) wait.standby(holder);
    reported = holder;
    await sleep(POLL_INTERVAL, undefined, { signal: wait.signal });
  }
}

/**
 * Describes the other process that holds the slot; null if the slot is free. Terminates a dead session of this process
 * that still holds it. Throws `PG_SLOT_IN_USE` for another program that streams it.
 */
export async function findForeignHolder(
  sql: pg.Client,
  slot: string,
  connector: Connector,
  pipeline: string,
): Promise<string | null> {
  const reader = (await readSlot(sql, slot))?.reader ?? null;
  if (reader === null) return null;
  if (reader.name === connector.applicationName) {
    await sql.query('select pg_terminate_backend($1, 1000)', [reader.pid]);
    return null;
  }
  if (!reader.isFunction && isOtherProgram(reader, applicationNamePrefix(pipeline)))
    throw slotInUse(slot, describeReader(reader));
  return describeReader(reader);
}

/** A session whose name is not visible may belong to the pipeline, so it does not count. */
export function isOtherProgram({ name }: SlotReader, namePrefix: string): boolean {
  return name !== null && !name.startsWith(namePrefix);
}

export function describeReader({ name, pid }: SlotReader): string {
  return `${name ?? 'a session of another user'} (pid ${String(pid)})`;
}

function slotInUse(slot: string, holder: string): Error {
  return new PostgresSourceError(
    'PG_SLOT_IN_USE',
    `The replication slot ${slot} is being read by ${holder}.`,
    "Stop that program, or give this pipeline its own slot in the source's option slot.",
  );
}
