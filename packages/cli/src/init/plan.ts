import {
  obstacleStep,
  withAccess,
  type Choice,
  type ConnectionTarget,
  type Database,
  type Step,
  type StorePlace,
  type Survey,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { CliError } from '../errors.js';
import { inboxSteps, outboxAccess } from './application.js';
import type { Asker } from './asker.js';
import { amongOthers, choiceOf, withoutRepeats, type PipelineFacts } from './configured.js';
import { decide, pipelineNameOf, type Decision } from './decide.js';
import type { ExistingConfig } from './existing-config.js';
import { withSamples } from './guess/guess.js';
import { checkEnvironments } from './other-environment.js';
import { savedIdentity } from './saved-identity.js';
import { tableText } from './table-text.js';

/** What `init` is going to write and run. */
export interface InitPlan {
  readonly survey: Survey;
  readonly decision: Decision;
  readonly store: StorePlace;
  /** The pipelines of a config that is kept. */
  readonly kept: readonly (readonly [PipelineFacts, Choice])[];
  /** Signs that the kept config is another environment's. */
  readonly warnings: readonly string[];
  readonly steps: readonly Step[];
  /** Sentences with the statements that the application may need on the outbox, and that are left to the user. */
  readonly accessNotes: readonly string[];
}

/**
 * Inspects the database, and decides the config and the statements. It changes nothing.
 *
 * @param configText of the file that `init` is to write; empty if there is none yet
 */
export async function planInit(
  database: Database,
  connection: ConnectionTarget,
  existing: ExistingConfig,
  configText: string,
  asker: Asker | null,
): Promise<InitPlan> {
  const { options, pipelines } = existing;
  const sample = (table: TableFacts): Promise<TableFacts> => database.sample(table);
  const found = await database.survey([
    ...(options.table ?? []),
    ...pipelines.flatMap(({ settings }) => settings.tables),
  ]);
  // Rows help to choose the table. If a flag has chosen it, no other table is read.
  const isChosen = options.table !== undefined || options.createTable === true;
  const survey = isChosen ? found : await withSamples(found, sample);
  const decided = await (pipelines.length === 0
    ? decide(survey, options, asker, sample)
    : decideBeside(survey, existing, sample));
  const store = await database.storePlace(decided.choice);
  // Earlier releases proposed the database's whole name. Such a pipeline must not be replaced by a new one.
  const former = pipelineNameOf(survey.database, decided.choice.table.name);
  const keepsName =
    decided.hasProposedName &&
    former !== decided.choice.name &&
    (configText.includes(`'${former}'`) || (await savedIdentity(connection, store, former)) !== null);
  const decision = keepsName ? { ...decided, choice: { ...decided.choice, name: former } } : decided;
  const { choice, tables, webhook, relay } = decision;

  const kept = pipelines.map(
    (one) =>
      [
        one,
        one.name === choice.name ? withFlags(one, survey, choice) : choiceOf(one, survey, choice.role, true),
      ] as const,
  );
  const warnings = await checkEnvironments(database, survey, existing, kept);
  // Changes to the table come first, because without them its rows do not reach the log.
  const steps = tables.flatMap(({ obstacle }): Step[] => (obstacle === null ? [] : [obstacleStep(obstacle)]));
  const choices =
    kept.length === 0 ? [choice] : kept.flatMap(([one, own]) => [own, ...sharedStore(one, own)]);
  for (const one of choices) {
    const saved = await savedIdentity(connection, store, one.name);
    steps.push(...(await database.missing({ ...amongOthers(one, choices), hasRun: saved !== null }, saved)));
  }
  const makesStore = steps.some(({ text, by }) => by === null && /^create (schema|database) /.test(text));
  const hasRole = !steps.some(({ text, by }) => by !== null && /^(-- )?create (the )?role /i.test(text));
  if (makesStore && hasRole && store.schema !== null && webhook === null && relay === null)
    steps.push(...(await inboxSteps(database, connection, choice, store.schema)));
  const access = await outboxAccess(database, connection, choice);
  return {
    survey,
    decision,
    store,
    kept,
    warnings,
    accessNotes: access.notes,
    steps: withAccess(choices.length > 1 ? withoutRepeats(steps) : steps, access),
  };
}

/** The configs of early releases have the SQL store among the application's tables on MySQL, where a new set-up would not put it. */
function sharedStore({ kind, store }: PipelineFacts, choice: Choice): Choice[] {
  const isLeftOut = kind === 'mysql' && store?.schema === null && choice.storeSchema !== null;
  return isLeftOut && choice.deadLetters ? [{ ...choice, storeSchema: null }] : [];
}

/** The config has answered every question. Its columns stand in for a guess that is not sure. */
async function decideBeside(
  survey: Survey,
  { options, pipelines: [first] }: ExistingConfig,
  sample: Database['sample'],
): Promise<Decision> {
  const isMissing =
    first && survey.matches.length === 0 && choiceOf(first, survey, options.role, options.createTable).create;
  const flags = isMissing === true ? { ...options, createTable: true as const } : options;
  try {
    return await decide(survey, flags, null, sample);
  } catch (error) {
    if (!(error instanceof CliError) || error.code !== 'CLI_INIT_MISSING') throw error;
    const [id = '', key = id] = first?.settings.columns ?? [];
    return decide(survey, { id, key: [key], ...flags }, null, sample);
  }
}

/** Flags can ask for more than the config has yet, as `--prune` does for its grant. */
function withFlags(configured: PipelineFacts, survey: Survey, flags: Choice): Choice {
  const own = choiceOf(configured, survey, flags.role, true);
  const { table, several, create, prune = own.prune, reads = own.reads } = flags;
  const start = flags.start === 'now' ? own.start : flags.start;
  // Users run init for the grants of a store that they are about to add or move.
  const store = configured.store === null ? {} : { deadLetters: true, storeSchema: undefined };
  const isAmongOwn = own.several?.matches.some((one) => tableText(one) === tableText(table)) === true;
  return {
    ...own,
    table,
    several: several ?? (isAmongOwn ? own.several : undefined),
    create,
    prune,
    reads,
    start,
    ...store,
  };
}
