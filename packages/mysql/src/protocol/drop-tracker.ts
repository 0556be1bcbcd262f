import { droppedOrCopied, type LogDoubt } from '@strandline/core';
import type { QualifiedName } from '../catalog/sql-tokens.js';
import { effectsOf } from '../catalog/statement-effects.js';
import { sameName, type TableFacts } from '../catalog/table.js';
import { MysqlSourceError } from '../config/errors.js';
import { recover } from '../config/remedies.js';

type Outbox = Pick<TableFacts, 'schema' | 'name' | 'label' | 'ignoresCase'>;

/**
 * Notices that the outbox has begun anew: its database was dropped, or the table was dropped and then created. The SQL store and the
 * binlog outlast that, so the dead letters of an old order 1 would hold back the new order 1. An online schema change does not count,
 * because it renames a table into place.
 */
export class DropTracker {
  /** The table was dropped, and no other has taken its name yet. */
  isDropped = false;
  readonly #table: Outbox;
  /** While the outbox has another name, a view may have this one. */
  #isAway = false;

  constructor(table: Outbox) {
    this.#table = table;
  }

  /** Whether the outbox begins anew with this statement. */
  apply(statement: string, database: string): boolean {
    const isOutbox = (name: QualifiedName): boolean => sameName(name, this.#table, this.#table.ignoresCase);
    let isAnew = false;
    for (const effect of effectsOf(statement, database)) {
      if (effect.kind === 'write') continue;
      if (effect.kind === 'dropDatabase')
        isAnew ||= isOutbox({ schema: effect.schema, name: this.#table.name });
      else if (effect.kind === 'rename' && isOutbox(effect.to)) this.isDropped = this.#isAway = false;
      else if (!isOutbox(effect.target)) continue;
      else if (effect.kind === 'rename') this.#isAway = true;
      else if (effect.kind === 'drop') this.isDropped = !this.#isAway;
      else if (effect.kind === 'create') {
        isAnew ||= this.isDropped;
        this.isDropped = this.#isAway = false;
      }
    }
    return isAnew;
  }

  doubt(place: string): LogDoubt {
    return {
      name: `outbox dropped at ${place}`,
      problem: `The outbox ${this.#table.label} or its database was dropped at ${place}. The later events are those of another table, which may have the same keys and ids, or rows that the log lacks.`,
      remedy: '',
    };
  }

  error(pipeline: string): Error {
    return new MysqlSourceError(
      'MYSQL_TABLE_CHANGED',
      `The outbox ${this.#table.label} or its database was dropped, so the saved progress belongs to other rows.`,
      recover({ around: (steps) => droppedOrCopied(pipeline, steps) }),
    );
  }
}
