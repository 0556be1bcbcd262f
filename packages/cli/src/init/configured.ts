import { databaseOf, schemaOf, type SourceDatabase, type SourceSettings } from '@strandline/core';
import { internalsOf, type Pipeline, type PipelineInternals } from '@strandline/pipeline';
import { TablePattern } from '@strandline/source-kit';
import { SetupError, tableMatcher, type Choice, type Step, type Survey } from '@strandline/source-kit/setup';
import { OWN_SCHEMA, ownDatabaseOf } from '@strandline/sql';
import { specialReads } from './special-reads.js';
import { tableText } from './table-text.js';

/** A pipeline of a config whose source is a database. */
export interface Configured extends PipelineInternals {
  readonly pipeline: Pipeline;
  readonly database: SourceDatabase;
  readonly name: string;
  readonly kind: SourceDatabase['kind'];
  readonly settings: SourceSettings;
  /** The option `deadLetters`, with its `schemaOf` and whether it has the source's address; null without that option. */
  readonly store: { readonly schema: string | null | undefined; readonly isBeside: boolean } | null;
}

/** The table and the columns of the preset `strandline`. */
const PRESET = 'strandline_outbox id,key,type,payload,headers';

/** Whether a set-up creates the pipeline's outbox if it is missing. */
export function hasPreset({ settings: { tables, columns, hasSeveral } }: Configured): boolean {
  return !hasSeveral && `${tables.join()} ${columns.join()}` === PRESET;
}

/** Null for a pipeline whose source is not a database. */
export function configuredOf(pipeline: Pipeline): Configured | null {
  const internals = internalsOf(pipeline);
  const database = databaseOf(internals?.options.source);
  if (!internals || !database) return null;
  const { name, deadLetters } = internals.options;
  const store =
    deadLetters === undefined
      ? null
      : { schema: schemaOf(deadLetters), isBeside: deadLetters.name === database.store('own').name };
  return {
    ...internals,
    pipeline,
    database,
    name,
    kind: database.kind,
    settings: database.settings(),
    store,
  };
}

/**
 * The choice from which `init` would have written this pipeline, so that both have one plan. Throws `SETUP_TABLE`.
 *
 * @param survey must cover the pipeline's tables
 * @param isScript for a migration, which may follow one that has yet to create the table
 */
export function choiceOf(configured: Configured, survey: Survey, role: string, isScript = false): Choice {
  const { settings, options } = configured;
  const { tables, columns, hasSeveral, slot, publication } = settings;
  const create = !isScript && hasPreset(configured);
  const matches = tables.flatMap((text) => {
    const found = survey.matches.filter(tableMatcher(text, survey.schema));
    const { table } = new TablePattern(text, survey.schema);
    if (found.length > 0 || table === null) return found;
    if (create || isScript) return [table];
    throw missingTable(text, survey);
  });
  if (matches.length === 0 && tables.length > 0) throw missingTable(tables.join(', '), survey);
  const [table = { schema: survey.schema, name: '' }] = matches;
  const names = new Set(matches.map(tableText));
  const patterns = tables.map((pattern) => tableText({ schema: survey.schema, pattern }));
  const facts = survey.tables.filter((one) => names.has(tableText(one)));
  const { createdAt = 'created_at', keep } = options.prune ?? {};
  const isColumn =
    typeof createdAt === 'string' && facts[0]?.columns.some(({ name }) => name === createdAt) !== false;
  const [id = ''] = columns;
  return {
    name: configured.name,
    table,
    several: hasSeveral || tables.length === 0 ? { patterns, matches } : undefined,
    reads: specialReads(facts, columns),
    create,
    // A plan does not depend on it.
    mapping: { id, key: [], type: null, payload: null, headers: null },
    start: settings.start ?? 'now',
    role,
    ...storeOf(configured, survey),
    demands: settings.demands,
    slot: slot ?? undefined,
    publication: publication ?? undefined,
    prune: options.prune ? { keep: String(keep), createdAt: isColumn ? createdAt : id } : undefined,
  };
}

/** A plan grants the whole schema of the store. That would be wrong for one that the application may use too. */
function storeOf({ kind, store }: Configured, survey: Survey): Pick<Choice, 'deadLetters' | 'storeSchema'> {
  const own = kind === 'postgres' ? OWN_SCHEMA : ownDatabaseOf(survey.database);
  // A user's own store may leave the pause and holds to ours.
  const schema = store?.schema === undefined ? own : store.schema;
  // Among the application's tables on MySQL, each of ours gets a grant of its own.
  const isPlanned = schema === own || (schema === null && kind === 'mysql' && store?.isBeside === true);
  return isPlanned ? { deadLetters: true, storeSchema: schema } : { deadLetters: false };
}

/** The server must have room for all pipelines of the config at once. */
export function amongOthers(choice: Choice, all: readonly Choice[]): Choice {
  return { ...choice, others: all.filter(({ name }) => name !== choice.name) };
}

/** The steps of several pipelines. Each plan begins from the same server, so each creates the role, for example. */
export function withoutRepeats(steps: readonly Step[]): Step[] {
  const texts = steps.map(({ text }) => text);
  // A privilege that is lent to all is taken back after the last.
  const distinct = steps.filter(
    ({ text }, at) => at === (text.startsWith('revoke ') ? texts.lastIndexOf(text) : texts.indexOf(text)),
  );
  // A step is required if any pipeline requires it.
  return distinct.map((step) => steps.find(({ text, optional }) => text === step.text && !optional) ?? step);
}

function missingTable(text: string, { database, user }: Survey): Error {
  return new SetupError(
    'SETUP_TABLE',
    `The config reads the table ${text}, but the database ${database} has none that ${user} can see.`,
    "Run the application's migrations first, and check the URL.",
  );
}
