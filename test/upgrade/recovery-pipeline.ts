// The generator runs these with a release, and the tests with the working tree.
import type { Offset } from '@strandline/core';
import type { OutboxEvent, Pipeline } from 'strandline';
import { TestLog } from '../kit/src/test-log.js';
import { waitUntil } from '../kit/src/wait-until.js';
import type { GoldenDatabase } from './database.js';
import { PIPELINE } from './fixtures.js';

export const OUTBOX_DDL =
  'create table outbox (id bigint primary key, k varchar(20), type varchar(20), payload text)';

/** A pipeline with dead letters and a history, and the ids that its handler was given. */
export class RecoveryPipeline {
  readonly live: string[] = [];
  readonly replayed: string[] = [];
  /** The ids for which the handler fails. */
  failing: readonly string[] = [];

  constructor(
    readonly db: GoldenDatabase,
    readonly storage = new Map<string, Offset>(),
  ) {}

  define(key = 'k'): Pipeline {
    const { library, kind, url } = this.db;
    const pipeline = library.definePipeline({
      name: PIPELINE,
      source: this.source(key),
      offsets: library.memoryOffsets({ storage: this.storage }),
      deadLetters: library.deadLetters(kind === 'postgres' ? { postgres: { url } } : { mysql: { url } }),
      history: {},
      log: new TestLog(),
      retry: { attempts: 1 },
      handle: ({ id }: OutboxEvent, { replay }) => {
        if (this.failing.includes(id))
          throw Object.assign(new library.PermanentError('refused'), { stack: 'refused' });
        (replay ? this.replayed : this.live).push(id);
      },
    });
    pipeline.finished.catch(() => undefined);
    return pipeline;
  }

  source(key = 'k'): Pipeline['source'] {
    const { library, kind, url } = this.db;
    const outbox = { table: 'outbox', id: 'id', key, type: 'type', payload: 'payload' };
    return (kind === 'postgres' ? library.postgres : library.mysql)({ url, outbox, start: 'now' });
  }

  /** One transaction for each row, given as id and key. */
  async insert(rows: Readonly<Record<number, string>>): Promise<void> {
    for (const [id, key] of Object.entries(rows))
      await this.db.run(`insert into outbox values (${id}, '${key}', 'changed', '{"n": ${id}}')`);
  }

  async untilHandled(...ids: readonly number[]): Promise<void> {
    await waitUntil(`${ids.join()} are handled`, () => ids.every((id) => this.live.includes(String(id))));
  }
}
