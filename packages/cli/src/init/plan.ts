import type { ConnectionTarget, Step, StorePlace, TableFacts } from '@strandline/source-kit/setup';
import { inboxSteps, outboxAccess } from './application.js';
import type { Asker } from './asker.js';
import { decide, pipelineNameOf, type Decision } from './decide.js';
import { withSamples } from './guess/guess.js';
import { openDatabase } from './open-database.js';
import type { InitOptions } from './options.js';
import { savedIdentity } from './saved-identity.js';
import { planSteps, type Surveyed } from './steps.js';

/** What `init` is going to write. */
export interface Proposal extends Surveyed {
  readonly decision: Decision;
  readonly store: StorePlace;
}

/** What it is going to run too. */
export interface InitPlan extends Proposal {
  readonly steps: readonly Step[];
  /** Sentences with the statements that the application may need on the outbox, and that are left to the user. */
  readonly accessNotes: readonly string[];
}

/** The config that `init` has written. */
export interface WrittenConfig {
  readonly text: string;
  /** From which it takes the role's URL. */
  readonly variable: string;
  /** The values of its variables. That of the role's URL is missing if its password is unknown. */
  readonly values: ReadonlyMap<string, string>;
}

/**
 * Inspects the database, and decides the config. It changes nothing.
 *
 * @param configText of the file that `init` is to write; empty if there is none yet
 */
export async function propose(
  admin: ConnectionTarget,
  options: InitOptions,
  configText: string,
  asker: Asker | null,
): Promise<Proposal> {
  const server = await openDatabase(admin);
  const sample = (table: TableFacts): Promise<TableFacts> => server.sample(table);
  const found = await server.survey(options.table ?? []);
  // Rows help to choose the table. If a flag has chosen it, no other table is read.
  const isChosen = options.table !== undefined || options.createTable === true;
  const survey = isChosen ? found : await withSamples(found, sample);
  const decided = await decide(survey, options, asker, sample);
  const store = await server.storePlace(decided.choice);
  // Earlier releases proposed the database's whole name. Such a pipeline must not be replaced by a new one.
  const former = pipelineNameOf(survey.database, decided.choice.table.name);
  const keepsName =
    decided.hasProposedName &&
    former !== decided.choice.name &&
    (configText.includes(`'${former}'`) || (await savedIdentity(admin, store, former)) !== null);
  const decision = keepsName ? { ...decided, choice: { ...decided.choice, name: former } } : decided;
  return { admin, server, survey, decision, store };
}

/** Adds the statements. It changes nothing, and throws `SETUP_CHOICE` if the pipeline's name is in use. */
export async function planInit(proposal: Proposal): Promise<InitPlan> {
  const { admin, server, store, decision } = proposal;
  const { choice, webhook, relay } = decision;
  const saved = await savedIdentity(admin, store, choice.name);
  const access = await outboxAccess(server, admin, choice);
  const steps = await planSteps(proposal, { ...choice, hasRun: saved !== null }, access, saved);
  const makesStore = steps.some(({ text, by }) => by === null && /^create (schema|database) /.test(text));
  const hasRole = !steps.some(({ text, by }) => by !== null && /^(-- )?create (the )?role /i.test(text));
  if (makesStore && hasRole && store.schema !== null && webhook === null && relay === null)
    steps.push(...(await inboxSteps(server, admin, choice, store.schema)));
  return { ...proposal, steps, accessNotes: access.notes };
}
