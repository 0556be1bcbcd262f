import {
  advise,
  MOVED_HERE,
  movedOrCopied,
  question,
  strandline,
  StrandlineError,
  type Remedy,
  type UrlDatabaseFacts,
} from '@strandline/core';
import { recordedDatabase } from '../../checkpoint/url-database.js';
import { recordsOf } from '../../support/progress.js';
import type { Facts, Intent, Objection } from '../facts.js';

/*
 * On MySQL and MariaDB, a config with the table `shop.outbox` and the SQL store `strandline_shop` reaches both through a URL of any
 * database. Staging, with production's config and the URL of `shop_staging`, would become production's standby and take its events.
 * Reading another database can also be intended, so the config alone does not decide. The owner therefore records the database of its
 * URL in the offset and the checkpoint, and a process with another URL is refused if its database has an outbox of its own.
 */

type Database = NonNullable<Facts['urlDatabase']>;

const MOVED = advise`make sure that no application uses the old outbox, rename that table if it still exists, and run ${strandline('verify', '--repair')}.`;
const SEPARATE =
  'name the outbox table without its database, and remove deadLetters, as in the config that init writes.';

/** Keeps a process of one environment away from another's pipeline. */
export function sharedEnvironment(intent: Intent, facts: Facts): Objection | null {
  const database = facts.urlDatabase;
  // A URL without a database does not seem to choose an environment.
  if (database === undefined || database.name === '') return null;
  if (database.foreignTable === null && intent === 'read' && !facts.seemsShared) return null;
  const shared = sharedStore(intent, facts, database);
  if (shared?.refuses === true) return shared;
  return (
    (database.foreignTable === null ? ownTable(facts, database) : foreignTable(intent, facts, database)) ??
    shared
  );
}

/**
 * Two environments can share a SQL store although they read different outboxes, as when the table of a config was corrected but not
 * its schema. That resembles an outbox that has moved to another database, except that the old one is still there. So while
 * it is, every change is refused unless an operator has assigned the pipeline. Anything else gets a warning.
 */
function sharedStore(intent: Intent, facts: Facts, database: Database): Objection | null {
  if (!facts.stored.owner?.checkpoint) return null;
  const { checkpointElsewhere: inStore, offsetElsewhere: inOffset, config } = facts;
  // An offset of another database may only be a restored one from before a move.
  if (inStore === null && (inOffset === null || database.foreignTable === null)) return null;
  const placement = inOffset === null ? placementOf(facts, database) : null;
  if (placement === 'assigned') return null;
  // If the stores disagree, the checkpoint would win as the newer one. If they agree, the source refuses the offset.
  const resumesElsewhere =
    (inStore === null || inOffset === null) && placement === null && !config.isVolatile;
  const refuses =
    intent !== 'read' &&
    ((resumesElsewhere && intent !== 'repair') || (inStore !== null && isStillUsed(intent, facts, database)));
  return {
    refuses,
    problem: `The pipeline ${config.pipeline} in the ${inStore === null ? 'offset' : 'SQL'} store belongs to another database: ${String(inStore ?? inOffset)}.`,
    // A store that follows from the URL cannot be shared, so it is a copy.
    ...(config.hasOwnStore
      ? movedOrCopied(config.pipeline, MOVED)
      : separateOr(database.name, MOVED_HERE, MOVED)),
  };
}

/**
 * Null unless an operator has set or reset the offset. That `assigned` the pipeline to this database if it took `--force`, and
 * otherwise only `moved` this database's own offset, perhaps while the config had another SQL store.
 */
function placementOf(facts: Facts, database: Database): 'assigned' | 'moved' | null {
  const { saved } = facts.stored;
  const { checkpoint, urlDatabase } = recordsOf(saved?.identity ?? {});
  if (checkpoint !== undefined) return null;
  // A reset leaves no record, and neither does 0.5.0.
  if (urlDatabase === database.name || facts.replaced === 'elsewhere') return 'assigned';
  return saved === null && facts.replaced === 'never' ? null : 'moved';
}

/** Whether the checkpoint was saved with another URL, for an outbox that is still there. */
function isStillUsed(intent: Intent, facts: Facts, database: Database): boolean {
  // A pipeline that has kept its URL has only changed its table.
  const recorded = recordsOf(facts.stored.owner?.checkpoint?.identity ?? {}).urlDatabase;
  if (recorded === undefined ? database.foreignTable !== null : recorded === database.name) return false;
  const isThere = facts.seesFormerOutbox;
  if (isThere instanceof StrandlineError && intent !== 'stop') throw isThere;
  return isThere === true;
}

/** For a config whose URL names the outbox's database. It is never refused, or the first environment to start would keep the pipeline. */
function ownTable(facts: Facts, { name }: Database): Objection | null {
  const recorded = recordedDatabase(facts.stored) ?? '';
  if (recorded === '' || recorded === name) return null;
  // The owner of another outbox has taken no event of this one.
  if ((facts.stored.owner?.checkpoint ? facts.checkpointElsewhere : facts.offsetElsewhere) !== null)
    return null;
  return {
    refuses: false,
    problem: `The pipeline ${facts.config.pipeline} was last owned by a process whose URL names the database ${recorded}, not ${name}.`,
    remedy:
      "If that is another environment, it has taken this one's events. Stop it, and rebuild or replay the keys that changed while it ran.",
  };
}

/** For a config that reads another database than its URL's. Null if nothing suggests a mistake. */
function foreignTable(
  intent: Intent,
  facts: Facts,
  { name, foreignTable: table }: Database,
): Objection | null {
  const { stored, inUrlDatabase: found, config } = facts;
  const mustKnow = intent !== 'read' && intent !== 'stop' && (recordedDatabase(stored) ?? name) !== name;
  if (found instanceof StrandlineError && mustKnow) throw found;
  const { hasOwnTable, startedWith }: UrlDatabaseFacts =
    found instanceof StrandlineError ? { hasOwnTable: null } : found;
  const recorded = recordedDatabase(stored) ?? startedWith;
  const reads = `This config reads ${String(table)}, but its URL names the database ${name}`;
  const own =
    hasOwnTable === false ? '' : `, which ${hasOwnTable ? 'has' : 'may have'} its own table of that name`;
  if (recorded !== undefined && recorded !== name)
    return {
      refuses: hasOwnTable === true,
      problem: `${reads}${own}. The pipeline ${config.pipeline} belongs to the URL with ${recorded === '' ? 'no database' : `the database ${recorded}`}.`,
      ...separateOr(
        name,
        "the pipeline's URL was changed on purpose",
        // The export needs the old URL, so it is not a command of this environment.
        advise`stop the pipeline, and with the old URL save the output of offsets export as offset.json. Then run ${strandline('offsets', 'import', 'offset.json', '--force')}.`,
      ),
    };
  // The user that `init` creates never sees such a table, so a hidden one counts only while the pipeline's URL is unknown.
  const isUnrecorded = recorded === undefined && (stored.saved ?? stored.owner) !== null;
  if (!(hasOwnTable ?? isUnrecorded)) return null;
  return {
    refuses: false,
    problem: `${reads}${own}. It may act on another environment's pipeline, and take its events.`,
    ...separateOr(
      name,
      'the config is meant to read that table',
      "name the table's database in the source's URL.",
    ),
  };
}

function separateOr(database: string, answer: string, steps: Remedy | string): Remedy {
  return question(
    `Is ${database} another environment?`,
    ['this is another environment', SEPARATE],
    [answer, steps],
  );
}
