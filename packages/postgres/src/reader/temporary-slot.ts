import { invariant, type Logger } from '@strandline/core';
import { codeOf, postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { PostgresSourceError } from '../config/errors.js';
import { maxLsn, parseLsn, type Lsn } from '../position/lsn.js';
import type { SessionSlot } from '../protocol/replication-connection.js';
import { createSlotOn, temporarySlotName } from '../catalog/create-slot.js';
import { historyGone, noHistory } from './history-gone.js';

/** The slot of a reader beside the owner. The server drops it when its session ends, for whatever reason. */
export interface TemporarySlot extends SessionSlot {
  /** The slot sends the transactions whose commit record starts here or later. Set by `create`. */
  readonly begins: Lsn;
}

interface CopyOptions {
  readonly slot: string;
  /** The position that the copy must reach back to; null for any. */
  readonly from: { readonly lsn: Lsn; readonly text: string } | null;
  /** Where the pipeline's slot was found to begin. That can be later than the server says: see `findReadableSlot`. */
  readonly notBefore?: Lsn | undefined;
  /** Milliseconds that the server may take. */
  readonly deadline: number;
}

/** A copy of the pipeline's slot. The owner can keep reading the original. */
export class SlotCopy implements TemporarySlot {
  readonly name: string;
  readonly #options: CopyOptions;
  #begins: Lsn = 0n;

  constructor(options: CopyOptions) {
    this.#options = options;
    this.name = temporarySlotName(options.slot);
  }

  get begins(): Lsn {
    return this.#begins;
  }

  async create(client: pg.Client): Promise<void> {
    const { slot, from, notBefore = 0n, deadline } = this.#options;
    const text = `select lsn::text as lsn from pg_copy_logical_replication_slot(${postgresLiteral(slot)}, ${postgresLiteral(this.name)}, true)`;
    try {
      const query = { text, query_timeout: deadline } as pg.QueryConfig;
      const { rows } = await client.query<{ lsn: string }>(query);
      const begins = parseLsn(rows[0]?.lsn ?? '');
      invariant(begins !== null, 'the server returned no start position for the slot copy');
      this.#begins = maxLsn(begins, notBefore);
    } catch (error) {
      throw copyError(slot, from?.text ?? 'its beginning', error);
    }
    // The copy is checked instead of the original, which can advance at any time.
    if (from !== null && this.#begins > from.lsn) throw historyGone(slot, this.#begins, from.text);
  }
}

function copyError(slot: string, from: string, cause: unknown): unknown {
  switch (codeOf(cause)) {
    case '42704':
      return noHistory(slot, from);
    case '53400':
      return slotLimit(`a copy of the replication slot ${slot}`, cause);
    default:
      return cause;
  }
}

/** A new slot, for commits from now on. It does not need the pipeline's slot. */
export class FreshSlot implements TemporarySlot {
  readonly name: string;
  readonly #options: { readonly sql: pg.Client; readonly log: Logger; readonly signal: AbortSignal };
  #begins: Lsn = 0n;

  constructor(
    slot: string,
    options: { readonly sql: pg.Client; readonly log: Logger; readonly signal: AbortSignal },
  ) {
    this.#options = options;
    this.name = temporarySlotName(slot);
  }

  get begins(): Lsn {
    return this.#begins;
  }

  async create(client: pg.Client): Promise<void> {
    const options = 'TEMPORARY LOGICAL pgoutput NOEXPORT_SNAPSHOT';
    const { consistentPoint } = await createSlotOn(client, { name: this.name, options, ...this.#options });
    this.#begins = consistentPoint;
  }
}

function slotLimit(object: string, cause: unknown): Error {
  return new PostgresSourceError(
    'PG_SLOT_LIMIT',
    `Cannot create ${object}: all slots allowed by max_replication_slots are in use.`,
    'A replay, tail or check of the log needs one extra slot while it reads. Raise max_replication_slots (needs a restart), ' +
      'or drop an unused slot. To list them: select slot_name, active from pg_replication_slots;',
    // The slots of other readers are freed when they finish.
    { cause, transient: true },
  );
}
