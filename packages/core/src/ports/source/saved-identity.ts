import type { IdentityMismatch } from './identity-check.js';
import type { Relation } from './outbox-pruner.js';
import type { SourceIdentity } from '../offsets/source-identity.js';

/*
 * An offset, a checkpoint and a span of the history each store an identity: a map of texts that names the log of their positions.
 * This module says which of those texts decide whose state it is, and compares them. The engine never reads them itself.
 *
 * A comparison has three answers, because a field can be missing: an offset that one of Kafka's tools has committed has none. Such an
 * offset is not known to be this log's, so its positions are not compared with the history. Nor is it known to be another's, so a
 * pruner still waits for it.
 *
 * Equal names do not prove that two logs are one: a physical copy has all the names of its original. What only a server can answer
 * is in each source's `continuity` folder.
 */

const FIELDS = {
  postgres: ['source', 'system', 'timeline', 'database', 'slot', 'table', 'tableOid', 'outboxes'],
  /** `table` begins with the database's name. Without `outbox` it is `shop.*`. */
  mysql: ['source', 'flavour', 'server', 'serverId', 'table', 'outboxes'],
  kafka: ['cluster', 'topic', 'topicId'],
} as const;

type Kind = keyof typeof FIELDS;
type Field = (typeof FIELDS)[Kind][number];
type With<K extends string, Own extends Field> = { readonly kind: K } & {
  readonly [F in Field]?: F extends Own ? string : undefined;
};

/**
 * The fields of a stored identity that name its log and tables. A user's own source is `custom`. Its fields have no meaning here,
 * except that one with a built-in source's name must be equal in the same log.
 */
export type SavedIdentity =
  | { [K in Kind]: With<K, (typeof FIELDS)[K][number]> }[Kind]
  | With<'custom', Field>;

export type Likeness = 'same' | 'other' | 'unknown';

const LOG = ['source', 'system', 'database', 'flavour', 'cluster', 'topicId'] as const;

const ASPECTS = {
  source: ['source'],
  /** A Postgres server with its standbys and physical copies. */
  cluster: ['system'],
  /** Positions of different logs are unrelated. With GTIDs, another MySQL server can continue a log. */
  log: LOG,
  server: ['server'],
  /** Postgres begins a new one in a failover. */
  timeline: ['timeline'],
  /** The number with which a MariaDB server marks its transactions. */
  origin: ['serverId'],
  slot: ['slot'],
  topic: ['cluster', 'topic'],
  table: ['table'],
  /** A position counts the rows of these tables. */
  outboxes: ['outboxes'],
} as const satisfies Record<string, readonly Field[]>;

export type Aspect = keyof typeof ASPECTS;

const ALL: readonly Field[] = [...new Set(Object.values(FIELDS).flat())];

export function parseIdentity(stored: SourceIdentity): SavedIdentity {
  const { source } = stored;
  // Kafka's source stores its name in `kind`.
  const kind =
    source === 'postgres' || source === 'mysql' ? source : stored['kind'] === 'kafka' ? 'kafka' : 'custom';
  const fields = (kind === 'custom' ? ALL : FIELDS[kind]).filter((field) => field in stored);
  return { ...Object.fromEntries(fields.map((field) => [field, stored[field]])), kind };
}

/** `other` if any field of the aspects differs, and otherwise `unknown` if only one identity has it. */
export function compareIdentities(a: SourceIdentity, b: SourceIdentity, ...aspects: Aspect[]): Likeness {
  const [first, second] = [parseIdentity(a), parseIdentity(b)];
  const unequal = fieldsOf(aspects).filter((field) => first[field] !== second[field]);
  if (unequal.length === 0) return 'same';
  return unequal.some((field) => field in first && field in second) ? 'other' : 'unknown';
}

/** A text that is equal for two identities exactly if these aspects are the same. It is not for storing. */
export function identityKey(stored: SourceIdentity, ...aspects: Aspect[]): string {
  const parsed = parseIdentity(stored);
  return JSON.stringify(fieldsOf(aspects).map((field) => parsed[field]));
}

/** Only the fields of the log and the server, in their stored order. */
export function serverOf(stored: SourceIdentity): SourceIdentity {
  const kept: readonly string[] = fieldsOf(['log', 'server']);
  return Object.fromEntries(Object.entries(stored).filter(([field]) => kept.includes(field)));
}

/** The identity that a reader of the same tables would have on the server of `here`. An OID means nothing in another cluster. */
export function movedTo(here: SourceIdentity, { tableOid: _oid, ...saved }: SourceIdentity): SourceIdentity {
  const { source: _source, ...server } = serverOf(here);
  return { ...saved, ...server };
}

/**
 * For a command: how the offset is known to differ from the source. `here` has the names that the source could find out.
 *
 * A move changes one name, and another environment has several of its own. So a Postgres database may be renamed while it keeps its
 * slot, and a MySQL table while it stays in its database.
 */
export function mismatchOf(
  saved: SourceIdentity,
  here: { readonly source: Kind } & Readonly<Partial<Record<Field, string | undefined>>>,
): IdentityMismatch | null {
  const fields = (Object.keys(here) as Field[]).filter(
    (field) => here[field] !== undefined && (saved[field] ?? here[field]) !== here[field],
  );
  if (fields.length === 0) return null;
  const mayHaveMoved = {
    postgres: !(fields.includes('database') && fields.includes('slot')),
    mysql: !fields.includes('table') || saved['table']?.split('.')[0] === here.table?.split('.')[0],
    kafka: fields.length === 1,
  }[here.source];
  const differences = fields.map((field) => `${field} ${String(saved[field])}, not ${String(here[field])}`);
  return { differences, mayHaveMoved };
}

/**
 * For a pruner: whether the offset's pipeline reads the outbox in the log `here`.
 *
 * @param readsTable is asked only for an offset of that log which names its table
 */
export function relationToOutbox(
  stored: SourceIdentity,
  here: SourceIdentity,
  readsTable: (saved: SavedIdentity & { readonly table: string }) => boolean,
): Relation {
  const saved = parseIdentity(stored);
  if (saved.kind === 'kafka') return 'other';
  if (saved.source === undefined) return 'unknown';
  const log = compareIdentities(stored, here, 'log');
  if (log !== 'same') return log;
  const { table } = saved;
  if (table === undefined) return 'unknown';
  return readsTable({ ...saved, table }) ? 'reads' : 'other';
}

function fieldsOf(aspects: readonly Aspect[]): Field[] {
  return aspects.flatMap((aspect) => ASPECTS[aspect]);
}
