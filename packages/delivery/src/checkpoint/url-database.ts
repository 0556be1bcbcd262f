import type { Hazard, UrlDatabase, UrlDatabaseFacts } from '@strandline/core';
import { recordsOf } from '../support/progress.js';
import type { SavedProgress } from './progress.js';

/*
 * On MySQL and MariaDB, a config with the table `shop.outbox` and the SQL store `strandline_shop` reaches both through a URL of any
 * database. Staging, with production's config and the URL of `shop_staging`, would become production's standby and take its events.
 * Reading another database can also be intended, so the config alone does not decide. The owner therefore records the database of its
 * URL in the offset and the checkpoint, and a process with another URL is refused if its database has an outbox of its own.
 */

export type Stored = Pick<SavedProgress, 'saved' | 'owner'>;

export interface Objection extends Hazard {
  /** Otherwise it is a warning. */
  readonly refuses: boolean;
}

/**
 * The checkpoint comes first, because environments that share it often have offsets of their own. An offset that an operator has
 * placed has a record only after `--force`, and then overrides it.
 */
export function recordedDatabase({ saved, owner }: Stored): string | undefined {
  const { urlDatabase, checkpoint } = recordsOf(saved?.identity ?? {});
  const shared = recordsOf(owner?.checkpoint?.identity ?? {}).urlDatabase;
  return checkpoint === undefined ? (urlDatabase ?? shared) : (shared ?? urlDatabase);
}

/** Only the outbox's own database replaces a record. An owner that got in with a warning must not lock the rightful one out. */
export function databaseToRecord(database: UrlDatabase | undefined, stored: Stored): string | undefined {
  if (database === undefined) return undefined;
  return database.foreignTable === null ? database.name : (recordedDatabase(stored) ?? database.name);
}

/** For a config that reads another database than its URL's. Null if nothing suggests a mistake. */
export function judgeForeignTable(
  pipeline: string,
  { name, foreignTable }: UrlDatabase,
  stored: Stored,
  { hasOwnTable, startedWith }: UrlDatabaseFacts,
): Objection | null {
  const recorded = recordedDatabase(stored) ?? startedWith;
  const reads = `This config reads ${String(foreignTable)}, but its URL names the database ${name}`;
  const own =
    hasOwnTable === false ? '' : `, which ${hasOwnTable ? 'has' : 'may have'} its own table of that name`;
  if (recorded !== undefined && recorded !== name)
    return {
      refuses: hasOwnTable === true,
      problem: `${reads}${own}. The pipeline ${pipeline} belongs to the URL with ${describe(recorded)}.`,
      remedy:
        `${separate(name)} To change the pipeline's URL on purpose, stop it, run \`strandline offsets export > offset.json\` ` +
        'with the old URL, and `strandline offsets import offset.json --force` with the new one.',
    };
  // The user that `init` creates never sees such a table, so a hidden one counts only while the pipeline's URL is unknown.
  const isUnrecorded = recorded === undefined && (stored.saved ?? stored.owner) !== null;
  if (!(hasOwnTable ?? isUnrecorded)) return null;
  return {
    refuses: false,
    problem: `${reads}${own}. It may act on another environment's pipeline, and take its events.`,
    remedy: `${separate(name)} If it is meant to read that table, name the table's database in the source's URL.`,
  };
}

/** For a config whose URL names the outbox's database. It is never refused, or the first environment to start would keep the pipeline. */
export function judgeOwnTable(pipeline: string, { name }: UrlDatabase, stored: Stored): Objection | null {
  const recorded = recordedDatabase(stored) ?? '';
  if (recorded === '' || recorded === name) return null;
  return {
    refuses: false,
    problem: `The pipeline ${pipeline} was last owned by a process whose URL names the database ${recorded}, not ${name}.`,
    remedy:
      "If that is another environment, it has taken this one's events. Stop it, and rebuild or replay the keys that changed while it ran.",
  };
}

export function separate(database: string): string {
  return `If ${database} is another environment, name the outbox table without its database, and replace deadLetters with defaults: '0.6', as \`strandline init\` does.`;
}

function describe(database: string): string {
  return database === '' ? 'no database' : `the database ${database}`;
}
