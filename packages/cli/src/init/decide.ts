import {
  SetupError,
  type Choice,
  type Database,
  type Mapping,
  type Survey,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { CliError } from '../errors.js';
import type { OffsetsChoice } from './config-text.js';
import { checkSameColumns, decideMapping, mappedColumns, type DecidedMapping } from './decide-mapping.js';
import { decidePartitions } from './decide-partitions.js';
import { decidePrune } from './decide-prune.js';
import { decideStart } from './decide-start.js';
import { OUTBOX_MAPPING, decideTable } from './decide-table.js';
import { readAsOutbox, type Candidate } from './guess/guess.js';
import { DEFAULT_OFFSETS, type InitOptions } from './options.js';
import {
  BROKER_NAMES,
  BROKERS,
  checkRelayFlags,
  decideRelay,
  type BrokerName,
  type RelayChoice,
} from './relay.js';
import { specialReads } from './special-reads.js';
import { tableText } from './table-text.js';
import type { Asker } from './asker.js';

/** The result of the flags, the guesses and the answers. */
export interface Decision {
  readonly choice: Choice;
  /** The user has not chosen the pipeline's name. */
  readonly hasProposedName: boolean;
  readonly offsets: OffsetsChoice;
  readonly webhook: string | null;
  readonly relay: RelayChoice | null;
  readonly key: DecidedMapping['key'];
  /** Null for a table that is still to be created. */
  readonly candidate: Candidate | null;
  /** Every inspected table that the pipeline reads. */
  readonly tables: readonly TableFacts[];
  /** The partitioning columns of which the user has said that nothing updates them. */
  readonly neverUpdated: readonly string[];
}

/** The end of a database's name that would be misleading in a config for all environments. */
const ENVIRONMENT = /[-_](dev|development|local|test|stage|staging|prod|production)$/i;

const NEW_TABLE: DecidedMapping = {
  mapping: OUTBOX_MAPPING,
  key: { why: 'orders the events with the same value in the column key', alternatives: [] },
};

/**
 * A flag comes first, then a sure guess, then a question.
 *
 * @param sample reads rows of a table that the survey did not sample
 */
export async function decide(
  survey: Survey,
  options: InitOptions,
  asker: Asker | null,
  sample: Database['sample'] = (table) => Promise.resolve(table),
): Promise<Decision> {
  checkChoice(survey, options);
  checkRelayFlags(options);
  const chosen = await decideTable(survey, options, asker);
  const { schema, name } = chosen.create ?? chosen.table;
  const several = chosen.create === null ? chosen.several : undefined;
  const facts =
    chosen.table !== null && chosen.table.sample === undefined ? await sample(chosen.table) : chosen.table;
  const candidate = facts === null ? null : readAsOutbox(facts);
  const { mapping, key } = candidate === null ? NEW_TABLE : await decideMapping(candidate, options, asker);
  const matches = new Set(several?.matches.map(tableText));
  const tables = survey.tables.filter((table) => table === chosen.table || matches.has(tableText(table)));
  checkSameColumns(tables, mapping);
  const neverUpdated = await decidePartitions(options, tables, asker);
  const start = decideStart(options, facts);
  const proposed = pipelineNameOf(survey.database.replace(ENVIRONMENT, ''), name);
  const offsets = await decideOffsets(options, asker);
  const handler = await decideHandler(options, asker);
  const webhook = handler === 'webhook' ? await decideWebhook(options, asker) : null;
  const pipeline =
    options.name ?? (await asker?.text('Pipeline name', { initial: proposed, check: checkName })) ?? proposed;
  const prune = await decidePrune(options, tables, asker);
  return {
    hasProposedName: options.name === undefined && pipeline === proposed,
    offsets,
    webhook,
    relay:
      handler === null || handler === 'webhook' ? null : await decideRelay(handler, options, pipeline, asker),
    choice: {
      name: pipeline,
      table: { schema, name },
      several,
      reads: specialReads(tables, mappedColumns(mapping)),
      create: chosen.create !== null,
      mapping,
      ...start,
      role: options.role,
      deadLetters: true,
      prune,
    },
    key,
    candidate: candidate && { ...candidate, unneeded: unusedColumns(candidate, mapping, start) },
    tables,
    neverUpdated,
  };
}

/** A column with the name of a relay's may still be mapped, or select and order the snapshot. */
function unusedColumns(
  { unneeded }: Candidate,
  mapping: Mapping,
  { snapshotOrder = [], snapshotWhere = '' }: Pick<Choice, 'snapshotOrder' | 'snapshotWhere'>,
): string[] {
  const used = [...mappedColumns(mapping), ...snapshotOrder];
  const words = snapshotWhere.toLowerCase().split(/[^\p{L}\p{N}_]+/u);
  return unneeded.filter((name) => !used.includes(name) && !words.includes(name.toLowerCase()));
}

function checkName(name: string): string | null {
  return PIPELINE_NAME.test(name)
    ? null
    : 'Use 1 to 50 characters from a-z, 0-9, - and _, starting with a letter or digit.';
}

function checkChoice({ flavour }: Survey, { start, role, name }: InitOptions): void {
  if (start === 'earliest' && flavour === 'postgres')
    throw new SetupError(
      'SETUP_CHOICE',
      '--start earliest is not available on Postgres, which keeps no log until a slot exists.',
      'Use --start snapshot to deliver the existing rows, or --start now.',
    );
  if (!/^[^\u0000-\u001f\u007f'"\\`]{1,32}$/.test(role))
    throw new SetupError(
      'SETUP_CHOICE',
      `--role ${JSON.stringify(role)} is not a valid user name.`,
      'Use 1 to 32 characters without quotes and backslashes.',
    );
  if (name !== undefined && checkName(name) !== null)
    throw new SetupError(
      'SETUP_CHOICE',
      `--name ${JSON.stringify(name)} is not a valid pipeline name.`,
      checkName(name) ?? '',
    );
}

async function decideOffsets(options: InitOptions, asker: Asker | null): Promise<OffsetsChoice> {
  if (options.redis !== undefined) return { redis: options.redis };
  if (options.offsetsDirectory !== undefined || asker === null)
    return { directory: options.offsetsDirectory ?? DEFAULT_OFFSETS };
  const inRedis = await asker.choose('Where should the pipeline save its progress?', [
    { value: false, label: 'in files', hint: `${DEFAULT_OFFSETS}, for one host with a persistent disk` },
    { value: true, label: 'in Redis', hint: 'for several hosts' },
  ]);
  if (!inRedis) return { directory: DEFAULT_OFFSETS };
  return {
    redis: await asker.text('Redis URL', { initial: 'redis://localhost:6379', check: checkRedis }),
  };
}

function checkRedis(text: string): string | null {
  return /^rediss?:\/\//.test(text) ? null : 'Enter a URL such as redis://host:6379.';
}

/** Null stands for the user's own code. */
type HandlerKind = BrokerName | 'webhook' | null;

async function decideHandler(options: InitOptions, asker: Asker | null): Promise<HandlerKind> {
  const given = (['webhook', ...BROKER_NAMES] as const).find((flag) => options[flag] !== undefined);
  if (given !== undefined) return given;
  const isYaml = options.needsDestination === true;
  if (asker === null && isYaml)
    throw new CliError(
      'CLI_INIT_MISSING',
      'A YAML config sends events to a webhook or a broker, and none was given.',
      `Run init again with --webhook <url>, or one of ${BROKER_NAMES.map((name) => `--${name}`).join(', ')}. For Kafka, write the config from docs/reference/yaml.md.`,
    );
  if (asker === null) return null;
  return asker.choose<HandlerKind>('How should events be handled?', [
    ...(isYaml
      ? []
      : [{ value: null, label: 'with my own code', hint: 'the config gets a handler to fill in' }]),
    { value: 'webhook', label: 'with a webhook', hint: 'signed, with retries' },
    ...BROKER_NAMES.map((value) => ({
      value,
      label: `by a relay to ${BROKERS[value].label}`,
      hint: 'in order for each key',
    })),
  ]);
}

async function decideWebhook(options: InitOptions, asker: Asker | null): Promise<string | null> {
  if (options.webhook !== undefined || asker === null) return options.webhook ?? null;
  return asker.text('Webhook URL', {
    check: (text) => (/^https?:\/\//.test(text) ? null : 'The URL must start with https:// or http://.'),
  });
}

/** Suggests a pipeline name. It includes the database, because the idempotency keys of two applications must differ. */
export function pipelineNameOf(database: string, table: string): string {
  const words = (text: string): string =>
    text
      .replaceAll(/([\p{Ll}\p{N}])(\p{Lu})/gu, '$1-$2')
      .toLowerCase()
      .replaceAll(/[^a-z0-9]+/g, '-');
  const name = `${words(database)}-${words(table)}`.replaceAll(/-+/g, '-').replaceAll(/^-|-$/g, '');
  return name.slice(0, 50).replace(/-$/, '') || 'outbox';
}

/** The names that `definePipeline` accepts. */
export const PIPELINE_NAME = /^[a-z0-9][a-z0-9_-]{0,49}$/;
