import { advise, shortError, strandline, type InboxNeeds } from '@strandline/core';
import { internalsOf, type Pipeline } from '@strandline/pipeline';
import {
  hasPassword,
  isBlocking,
  SetupError,
  statement,
  type Choice,
  type OutboxAccess,
  type Script,
  type Step,
} from '@strandline/source-kit/setup';
import { outboxAccess } from '../init/application.js';
import {
  amongOthers,
  choiceOf,
  configuredOf,
  hasPreset,
  withoutRepeats,
  type Configured,
} from '../init/configured.js';
import { parseTarget } from '../init/connection-url.js';
import { withSuffix } from '../init/login-suffix.js';
import { openDatabase } from '../init/open-database.js';
import { savedIdentity } from '../init/saved-identity.js';
import { planSteps, type Surveyed } from '../init/steps.js';
import { tableText } from '../init/table-text.js';
import { Beginning, mustFollowLine, type Answers } from './beginning.js';
import { refuseMistakenTables } from './mistaken-tables.js';
import type { SetupReport } from './report.js';
import { resetPipeline } from './reset.js';
import { checkLogin, checkNames, placeOf, roleOf } from './target.js';

const INBOX_WHY = "Lets the handler's inbox record events.";
const STORE_WHY = 'Gives the SQL store a table that its user may not create.';
const TABLE_BY = 'a user that may create this table and grant it';

interface Target extends Surveyed {
  /** `IdentifiedDatabase.place` of the administrator's connection. */
  readonly place: string;
  readonly choiceOf: (one: Configured, isScript: boolean) => Choice;
  /** Only from `init`, whose user has seen these statements. */
  readonly approved?: Approved;
}

interface Approved {
  readonly steps: readonly Step[];
  /** Of the role that they create. */
  readonly password: string | null;
}

/** Makes one database fit the pipelines of a config, for `setup` and `init --apply`. It writes no file. */
export class Setup {
  /** Called before a statement gives a role its password. */
  beforeNewRole: (() => void) | undefined;
  /** A pipeline that is getting its first SQL store has run, but only the offset store knows. Only the command sets this. */
  hasOffset: ((pipeline: Pipeline) => Promise<boolean>) | undefined;
  /** The pipelines that have got no starting line: why their start would stop, or null if a note says why. */
  readonly refusals = new Map<string, Error | null>();
  readonly #pipelines: readonly Configured[];
  readonly #target: Target;
  readonly #notes: string[];
  /** By text, because the plans of two pipelines can have the same manual step. */
  readonly #steps = new Map<string, SetupReport['steps'][number]>();
  readonly #outboxes = new Set<string>();
  readonly #withInboxElsewhere = new Set<Configured>();
  #isComplete = true;

  /**
   * Changes nothing. Throws a `SETUP_` error if the pipelines are not those of this database.
   *
   * @param url the administrator's; by default that of the pipelines
   */
  static async open(given: readonly Pipeline[], url: string | undefined): Promise<Setup> {
    const pipelines = given.flatMap((pipeline) => configuredOf(pipeline) ?? []);
    const [first] = pipelines;
    if (first === undefined || given.some((pipeline) => internalsOf(pipeline) === undefined))
      throw new SetupError(
        'SETUP_CHOICE',
        'setup needs pipelines that read Postgres, MySQL or MariaDB, and are not wrapped.',
        advise`For any other source, ${strandline('doctor')} lists what is missing.`,
      );
    // Such a pipeline would ignore the SQL store and the starting line that a set-up gives it.
    const old = pipelines.find((one) => !isCurrent(one) && one.options.defaults !== '0.7');
    if (old !== undefined)
      throw new SetupError(
        'SETUP_CHOICE',
        `The config defines ${old.name} with strandline 0.7.0, and without defaults: '0.7'.`,
        "Update the strandline package that the config imports, or use that package's own command.",
      );
    const admin = await withSuffix(parseTarget(url ?? first.settings.url ?? ''));
    const server = await openDatabase(admin);
    for (const one of pipelines) checkNames(one, admin);
    const survey = await server.survey(pipelines.flatMap(({ settings }) => settings.tables));
    const place = await placeOf(first.database, admin.url);
    for (const one of pipelines) await checkLogin(one, admin, place);
    const roles = new Map<Configured, string>();
    for (const one of pipelines) roles.set(one, await roleOf(one, admin, survey.user));
    const others = given.filter((pipeline) => configuredOf(pipeline) === null);
    const notes = others.map(({ name }) => `The pipeline ${name} reads no database, and was left as it is.`);
    const choose = (one: Configured, isScript: boolean): Choice =>
      choiceOf(one, survey, roles.get(one) ?? survey.user, isScript);
    for (const one of pipelines)
      if (one.kind === 'mysql' && one.settings.database !== null)
        await refuseMistakenTables(one, one.settings.database, server, () => choose(one, true));
    return new Setup(pipelines, { admin, server, place, survey, choiceOf: choose }, [
      ...survey.notes,
      ...notes,
    ]);
  }

  /**
   * For `init`, which has planned the statements before there was a config. Teams run it long before they switch over, so this
   * set-up draws a starting line only in an empty outbox.
   */
  static async ofPlan(
    one: Configured,
    choice: Choice,
    surveyed: Surveyed,
    approved: Approved,
  ): Promise<Setup> {
    const place = await placeOf(one.database, surveyed.admin.url);
    return new Setup([one], { ...surveyed, place, choiceOf: () => choice, approved }, []);
  }

  private constructor(pipelines: readonly Configured[], target: Target, notes: string[]) {
    this.#pipelines = pipelines;
    this.#target = target;
    this.#notes = notes;
  }

  /** `host:port/database` */
  get address(): string {
    return this.#target.admin.target;
  }

  /** What has happened so far, also after an error. */
  get report(): SetupReport {
    const steps = [...this.#steps.values()];
    const complete = this.#isComplete && steps.every(({ done, optional }) => done || optional === true);
    return { complete, steps, notes: this.#notes };
  }

  /** Nothing remains, except perhaps a restart for higher limits. */
  get isApplied(): boolean {
    return this.#isComplete && this.report.steps.every((step) => step.done || !isBlocking(step));
  }

  /**
   * The grants come first, because everything else is done as the role or through the handler's client.
   *
   * @param knowsLogin false if the role exists, and the pipelines' URL lacks its password
   */
  async apply(answers: Answers, knowsLogin = true): Promise<SetupReport> {
    const [{ admin, place, approved }, { reset = false, newEnvironment: isNew = false }] = [
      this.#target,
      answers,
    ];
    if (answers.start === 'snapshot') for (const one of this.#pipelines) mustFollowLine(one);
    const wasReset = new Set<Configured>();
    for (const [one, choice] of this.#choices(false)) {
      if (approved === undefined) await this.#grant(one, choice, reset || isNew);
      else await this.#run(approved.steps, approved.password);
      const refusal = knowsLogin ? await checkLogin(one, admin, place) : null;
      if (refusal !== null && this.isApplied) throw refusedLogin(choice, refusal);
      if (knowsLogin && refusal === null && !choice.deadLetters) await this.#createStore(one);
      const inboxes = await this.#inboxes(one);
      const here = inboxes?.filter((inbox) => inbox.place === place) ?? [];
      await this.#runOrList(inboxSteps(here.filter(({ areNeeded }) => areNeeded)), this.isApplied);
      const resets = reset && this.isApplied;
      if (resets) await this.#reset(one, choice, here.length !== inboxes?.length);
      else if (reset)
        this.#notes.push(`The pipeline ${choice.name} was not reset, because the set-up is not finished.`);
      if (resets) wasReset.add(one);
    }
    const { isApplied, hasOffset, refusals } = this;
    const state = {
      isOfInit: approved !== undefined,
      isApplied,
      knowsLogin,
      hasOffset,
      refusals,
      notes: this.#notes,
    };
    await new Beginning(this.#target, state).record(this.#choices(false), answers, wasReset);
    return this.report;
  }

  /** Adds to `refusals` for an inbox that leads to another environment's database. The command has the checks of `doctor` instead. */
  async checkInboxes(): Promise<void> {
    for (const one of this.#withInboxElsewhere) {
      const refusal = this.refusals.has(one.name) ? null : await one.inboxRefusal?.();
      if (refusal) this.refusals.set(one.name, refusal);
    }
  }

  /** The statements for a migration. It changes nothing. */
  async script(): Promise<Script> {
    const [anywhere, here]: [Step[], Step[]] = [[], []];
    for (const [one, choice] of this.#choices(true)) {
      const script = await this.#target.server.script({ ...choice, create: hasPreset(one) });
      const inboxes = (await this.#inboxes(one))?.filter(({ place }) => place === this.#target.place) ?? [];
      anywhere.push(...script.anywhere);
      here.push(...script.here, ...inboxSteps(inboxes));
    }
    return { anywhere: withoutRepeats(anywhere), here: withoutRepeats(here) };
  }

  #choices(isScript: boolean): (readonly [Configured, Choice])[] {
    const pairs = this.#pipelines.map((one) => [one, this.#target.choiceOf(one, isScript)] as const);
    const all = pairs.map(([, choice]) => choice);
    return pairs.map(([one, choice]) => [one, amongOthers(choice, all)]);
  }

  /** Only the first pipeline of an outbox gets steps and notes. */
  async #access(choice: Choice): Promise<OutboxAccess> {
    const table = tableText(choice.table);
    if (this.#outboxes.has(table)) return { steps: [], notes: [] };
    this.#outboxes.add(table);
    return outboxAccess(this.#target.server, this.#target.admin, choice);
  }

  /** @param isAnew the pipeline's next start is a first start, whatever its stores have */
  async #grant(one: Configured, choice: Choice, isAnew: boolean): Promise<void> {
    const access = await this.#access(choice);
    const attempt = async (): Promise<void> =>
      this.#runPlan(one, choice, await this.#plan(one, choice, isAnew, access));
    // Set-ups of other databases may create the same role at the same time, as those of parallel tests do.
    await attempt().catch((error: unknown) => {
      if (!(error instanceof SetupError) || error.code !== 'SETUP_STATEMENT') throw error;
      return attempt();
    });
    this.#notes.push(...(await this.#target.server.storePlace(choice)).notes, ...access.notes);
  }

  async #runPlan({ settings }: Configured, choice: Choice, steps: readonly Step[]): Promise<void> {
    if (steps.some(hasPassword) && settings.password === null)
      throw new SetupError(
        'SETUP_URL',
        `The role ${choice.role} does not exist, and the pipeline's URL has no password to create it with.`,
        'Add a password to that URL, or create the role yourself.',
      );
    if (steps.some((step) => step.by === null && hasPassword(step))) this.beforeNewRole?.();
    await this.#run(steps, settings.password);
  }

  /** For a store whose schema the plan does not grant. If its user cannot create the missing tables there, they are created for it. */
  async #createStore({ name, store, pipeline: { deadLetters } }: Configured): Promise<void> {
    if (store?.isBeside !== true || deadLetters === null) {
      this.#notes.push(`The SQL store of ${name} has another address, so its grants are left to you.`);
      return;
    }
    // The checks report a store that cannot be asked.
    const findings = await deadLetters.diagnose().catch(() => []);
    if (!findings.some(({ result, check }) => result === 'fail' && check.endsWith('-tables'))) return;
    const report = await deadLetters.migrate({ apply: false }).catch(() => null);
    // Existing tables are not altered, because older processes may be using them.
    const scripts = (report?.groups ?? []).flatMap(({ from, sql }) =>
      from === null ? sql.split(/(?<=;)\n/) : [],
    );
    await this.#runOrList(withoutRepeats(scripts.map((text) => statement(text, STORE_WHY))), false);
  }

  /** The stores are asked whether the pipeline has run only if the answer can spare a manual step. */
  async #plan(
    { pipeline, name }: Configured,
    choice: Choice,
    isAnew: boolean,
    access: OutboxAccess,
  ): Promise<Step[]> {
    const { admin, server } = this.#target;
    const steps = await planSteps(this.#target, choice, access);
    if (isAnew || steps.some(hasPassword) || !steps.some(isManual)) return steps;
    const hasRun =
      (await this.hasOffset?.(pipeline)) ??
      (await savedIdentity(admin, await server.storePlace(choice), name)) !== null;
    return hasRun ? planSteps(this.#target, { ...choice, hasRun }, access) : steps;
  }

  /** Unless `mustRun`, the statements that this user cannot run become manual steps, so that one report lists them all. */
  async #runOrList(steps: readonly Step[], mustRun: boolean): Promise<void> {
    await this.#run(steps, null).catch(async (error: unknown) => {
      if (mustRun || !(error instanceof SetupError) || error.code !== 'SETUP_STATEMENT') throw error;
      const left = steps.filter(({ text }) => !this.#steps.has(text));
      await this.#run(
        left.map((step) => ({ ...step, by: TABLE_BY })),
        null,
      );
    });
  }

  async #run(steps: readonly Step[], password: string | null): Promise<void> {
    if (steps.some(({ by }) => by === null))
      await this.#target.server.run(steps, password, (step) =>
        this.#steps.set(step.text, { ...step, done: true }),
      );
    for (const step of steps) {
      // A step is required if any pipeline requires it.
      const isListed = step.optional === true && this.#steps.has(step.text);
      if (step.by !== null && !isListed) this.#steps.set(step.text, { ...step, done: false });
    }
  }

  async #reset(one: Configured, choice: Choice, keepsInbox: boolean): Promise<void> {
    const names = this.#pipelines.map(({ options }) => options.name);
    const run = (steps: readonly Step[]): Promise<void> => this.#run(steps, null);
    this.#notes.push(...(await resetPipeline(one, choice, { ...this.#target, keepsInbox, names, run })));
  }

  /** Null if the handler cannot be asked. */
  async #inboxes(one: Configured): Promise<readonly InboxNeeds[] | null> {
    const { name } = one.options;
    try {
      const inboxes = await one.inboxNeeds();
      if (inboxes.some(({ place }) => place !== this.#target.place)) {
        this.#withInboxElsewhere.add(one);
        this.#notes.push(
          `An inbox of ${name} connects to another database, and was not set up. If that is not intended, give the application's URL this database too.`,
        );
      }
      return inboxes;
    } catch (error) {
      this.#isComplete = false;
      this.#notes.push(
        `The handler of ${name} cannot be checked for an inbox: ${shortError(error).message} Run setup with the application's variables.`,
      );
      return null;
    }
  }
}

function isManual({ by, optional }: Step): boolean {
  return by !== null && optional !== true;
}

function inboxSteps(inboxes: readonly InboxNeeds[]): Step[] {
  return withoutRepeats(
    inboxes.flatMap(({ statements }) => statements.map((text) => statement(`${text};`, INBOX_WHY))),
  );
}

function refusedLogin({ role }: Choice, cause: Error): Error {
  return new SetupError(
    'SETUP_LOGIN',
    `The database is set up for the role ${role}, but the pipeline cannot connect: ${cause.message}`,
    "setup never changes a password. Give the pipeline's URL the one that the role has, or name a new role there.",
    { cause },
  );
}

/** False if the config imports 0.7.0. */
function isCurrent(one: Configured): boolean {
  return one.confirmSetup !== undefined;
}
