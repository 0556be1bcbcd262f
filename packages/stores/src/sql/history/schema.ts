import type { FeatureGroup, GroupAccess } from '../database/group-access.js';
import { integerOf } from '../database/row.js';
import { createTables, tableName, type Namespace } from '../database/table-group.js';

export const ENTRIES = 'history';
export const SEGMENTS = 'history_segments';
export const SPANS = 'history_spans';
export const IDS = 'history_ids';
export const HOLDS = 'history_holds';
export const OWNERS = 'history_owners';

/**
 * The versions of a pipeline's history, which differ in their rows. The tables stay as they are, because the MySQL user of an earlier
 * `init` can neither alter them nor create others.
 */
export const VERSIONS = { packedIds: 2, converting: 3, converted: 4 } as const;

export const ENTRY_COLUMNS = ['segment', 'ordinal', 'key_hash', 'id_hash', 'data', 'content'];

/**
 * What a row of `ENTRIES` is follows from its ordinal. This is also the order in which they are written, so InnoDB fills its pages.
 * From 0 come the single entries of version 1.
 */
export const ORDINALS = {
  /** Marks a segment that is not in the index yet. */
  open: -1,
  /**
   * Plus the number of a chunk. `id_hash` is the segment: with one value in most rows, Postgres would stop using that index.
   * `key_hash` is the delay of `commit-delay.ts`.
   */
  chunks: 4_096,
  /** Plus the number of a node of `HashIndex`. `key_hash` finds the node's rows, and `id_hash` is the pipeline. */
  nodes: 2 ** 20,
} as const;

const ofOwner = (namespace: Namespace): string =>
  `pipeline = (select id from ${tableName(namespace, OWNERS)} where pipeline_hash = ?)`;

export const HISTORY_GROUP: FeatureGroup = {
  /** With `history`, its tables are usable or can be created. */
  name: 'history',
  lock: 'strandline history',
  why: 'The offset only advances past events that the history has recorded.',
  isRequired: true,
  tables: [
    {
      name: ENTRIES,
      ofPipeline: (namespace) =>
        `segment in (select id from ${tableName(namespace, SEGMENTS)} where ${ofOwner(namespace)})`,
    },
    { name: SEGMENTS, ofPipeline: ofOwner },
    { name: SPANS, ofPipeline: ofOwner },
    { name: IDS, ofPipeline: ofOwner },
    { name: HOLDS, ofPipeline: ofOwner },
    { name: OWNERS },
  ],
  migrations: (namespace) => [
    createTables(HISTORY_GROUP, namespace, ddlOf(namespace)),
    // The owner converts the rows while it delivers.
    ...Object.values(VERSIONS).map((version) => ({ version, description: 'convert', pending: () => [] })),
  ],
  conversion,
};

async function conversion(access: GroupAccess): Promise<string | undefined> {
  const rows = await access.rows(`select version from ${access.table(OWNERS)}`, []);
  const versions = rows.map((row) => integerOf(row, 'version'));
  const old = versions.filter((version) => version < VERSIONS.converted);
  if (old.length === 0) return undefined;
  const whose =
    versions.length === 1
      ? 'The history'
      : `The history of ${String(old.length)} of ${String(versions.length)} pipelines`;
  return (
    `${whose} is stored in version ${String(Math.min(...old))}. The next start converts it to version ${String(VERSIONS.converted)} while it delivers. ` +
    'That cannot be undone. To keep a way back, back up the SQL store first.'
  );
}

/** Columns, and secondary indexes by name. */
type Definition = readonly [name: string, columns: readonly string[], indexes?: Record<string, string>];

/** Everything that many entries share is in their segment. */
function ddlOf(namespace: Namespace): readonly string[] {
  const isMysql = namespace.dialect.kind === 'mysql';
  const text = namespace.dialect.textType;
  const blob = isMysql ? 'longblob' : 'bytea';
  const id = `id integer ${isMysql ? 'not null auto_increment' : 'generated always as identity'} primary key`;
  const required = (type: string, ...names: string[]): string[] =>
    names.map((name) => `${name} ${type} not null`);
  const definitions: readonly Definition[] = [
    [
      ENTRIES,
      [
        ...required('integer', 'segment', 'ordinal', 'key_hash', 'id_hash'),
        `data ${blob} not null`,
        `content ${blob}`,
        'primary key (segment, ordinal)',
      ],
      { key: 'key_hash, segment', id: 'id_hash' },
    ],
    [
      SEGMENTS,
      [
        id,
        ...required('integer', 'pipeline', 'span', 'entries'),
        ...required('bigint', 'content_bytes', 'opened_at', 'written_at', 'base_time'),
        ...required(text, 'base', 'after_position', 'last_position', 'latest_commit'),
      ],
      { span: 'pipeline, span, id' },
    ],
    [
      SPANS,
      [
        ...required('integer', 'pipeline', 'id', 'obsolete'),
        ...required(text, 'source_identity', 'after_position', 'through_position'),
        `since ${text}`,
        'written_at bigint not null',
        'primary key (pipeline, id)',
      ],
    ],
    [
      IDS,
      [
        ...required('integer', 'pipeline', 'pending'),
        'id_hash bigint not null',
        `event_id ${blob} not null`,
        'primary key (pipeline, pending, id_hash)',
      ],
    ],
    [
      HOLDS,
      [
        'pipeline integer not null',
        'holder varchar(36) not null',
        ...required('bigint', 'cutoff', 'lapses_at'),
        'primary key (pipeline, holder)',
      ],
    ],
    [
      OWNERS,
      [
        id,
        `pipeline_hash ${isMysql ? 'binary(32)' : 'bytea'} not null unique`,
        `pipeline_name ${text} not null`,
        'version integer not null default 1',
        ...['epoch', 'revision', 'retention'].map((name) => `${name} bigint not null default 0`),
        'payloads integer not null default 0',
      ],
    ],
  ];
  return definitions.flatMap((definition) => statementsOf(namespace, definition));
}

function statementsOf(namespace: Namespace, [name, columns, indexes = {}]: Definition): readonly string[] {
  const table = tableName(namespace, name);
  const create = (lines: readonly string[]): string =>
    `create table if not exists ${table} (\n  ${lines.join(',\n  ')}\n)`;
  const named = Object.entries(indexes).map(
    ([suffix, on]) => [`${namespace.prefix}${name}_${suffix}`, on] as const,
  );
  if (namespace.dialect.kind === 'mysql') {
    const keys = named.map(([index, on]) => `key ${index} (${on})`);
    return [`${create([...columns, ...keys])} engine = InnoDB row_format = dynamic`];
  }
  return [
    create(columns),
    ...named.map(([index, on]) => `create index if not exists ${index} on ${table} (${on})`),
  ];
}
