import type { ControlRecord, RenewingInstanceStore, StateStore } from '@strandline/core';
import { z } from 'zod';
import { controlsSchema } from '../../records.js';
import { LettersError } from '../database/errors.js';
import type { GroupAccess } from '../database/group-access.js';
import { integerOf } from '../database/row.js';
import { hashOf, toStored } from '../database/text.js';
import { Heartbeats } from './heartbeats.js';
import { SqlInstances } from './instances.js';

const digests = z.array(z.string());
const recordSchema = z.object({
  ...controlsSchema.shape,
  merged: z.object({ revision: z.int(), mergedAt: z.string(), known: digests, kept: digests }).nullable(),
});

/** One row of controls for each pipeline, as JSON with the revision beside it, so that a poll has a short answer. */
export class SqlState implements StateStore {
  readonly instances: RenewingInstanceStore;
  readonly heartbeats: Heartbeats;
  readonly #access: GroupAccess;
  readonly #table: string;
  /** A rebuild holds thousands of keys, and reads the same text several times for each change. */
  #last: { readonly text: string; readonly decoded: Omit<ControlRecord, 'revision'> } | undefined;

  /** @param locks the session that holds the heartbeats */
  constructor(access: GroupAccess, locks: GroupAccess) {
    this.#access = access;
    this.#table = access.table('controls');
    this.heartbeats = new Heartbeats(access, locks);
    this.instances = new SqlInstances(access, this.heartbeats);
  }

  async open(): Promise<Error | null> {
    try {
      await this.#access.migrate({ apply: true });
      await this.#access.checkPrivileges();
      return null;
    } catch (error) {
      // Only an error from the server has a cause. One without, as for tables of a newer release, must stop the caller.
      if (error instanceof LettersError && error.code === 'LETTERS_SCHEMA' && error.cause !== undefined)
        return error;
      throw error;
    }
  }

  async loadControls(pipeline: string, known: ControlRecord | null): Promise<ControlRecord | null> {
    const [row] = await this.#access.rowsIfCreated(
      `select revision, case when revision <> ? then controls end as controls from ${this.#table} where pipeline_hash = ?`,
      [known?.revision ?? -1, hashOf(pipeline)],
    );
    if (row === undefined) return null;
    const text = row['controls'];
    return typeof text === 'string'
      ? { revision: integerOf(row, 'revision'), ...this.#decode(pipeline, text) }
      : known;
  }

  async createControls(pipeline: string, record: ControlRecord): Promise<void> {
    const columns = ['pipeline_hash', 'pipeline_name', 'revision', 'controls'];
    const sql = this.#access.namespace.dialect.insertNew(this.#table, columns, 1);
    await this.#access.run((session) =>
      session.run(sql, [hashOf(pipeline), toStored(pipeline), record.revision, encode(record)]),
    );
  }

  async replaceControls(pipeline: string, record: ControlRecord): Promise<boolean> {
    const { changed } = await this.#access.run((session) =>
      session.run(
        `update ${this.#table} set revision = ?, controls = ? where pipeline_hash = ? and revision = ?`,
        [record.revision, encode(record), hashOf(pipeline), record.revision - 1],
      ),
    );
    return changed === 1;
  }

  #decode(pipeline: string, text: string): Omit<ControlRecord, 'revision'> {
    try {
      if (this.#last?.text !== text) this.#last = { text, decoded: recordSchema.parse(JSON.parse(text)) };
      return this.#last.decoded;
    } catch {
      // No cause: a parser's message quotes the text, which has business keys.
      throw new LettersError(
        'LETTERS_SCHEMA',
        `The pause and holds of the pipeline ${pipeline} in ${this.#table} cannot be read.`,
        'Restore the row from a backup. Deleting it ends the pause and releases every held key.',
      );
    }
  }
}

/** JSON escapes what a text column cannot hold. As a string, it would make mysql2 escape each of its quotes, at 20 ms for 1,000 holds. */
function encode({ paused, held, merged }: ControlRecord): Buffer {
  return Buffer.from(JSON.stringify({ paused, held, merged }));
}
