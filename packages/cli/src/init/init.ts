import { amendInvocation } from '@strandline/core/remedy';
import { advise, strandline } from '@strandline/core';
import path from 'node:path';
import {
  hasPassword,
  isBlocking,
  type ConnectionTarget,
  type Step,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { searchConfig } from '../config/find-config.js';
import { CliError } from '../errors.js';
import { styled } from '../output/escaping.js';
import { colorsFor, notify, written, type Streams } from '../output/streams.js';
import { json } from '../output/text.js';
import { frameworkNotes } from './application.js';
import { askTarget } from './ask-target.js';
import { chooseConfigFile, type ConfigFile } from './config-file.js';
import { configText } from './config-text.js';
import { parseTarget } from './connection-url.js';
import { creationColumn } from './decide-prune.js';
import type { Decision } from './decide.js';
import { valueIn } from './env-text.js';
import { readExistingConfig, type ExistingConfig } from './existing-config.js';
import { outboxesAmong } from './guess/guess.js';
import { chooseOnGap } from './guess/on-gap.js';
import { loginAt, roleAt, withSuffix } from './login-suffix.js';
import { applyCommand, installCommand, nextCommands } from './next-commands.js';
import { openDatabase } from './open-database.js';
import { DEFAULT_CONFIG_FILE, DEFAULT_ENV_FILE, type InitOptions } from './options.js';
import { otherTableNotes } from './other-environment.js';
import { planInit, type InitPlan } from './plan.js';
import { previewOf } from './preview.js';
import {
  failuresOf,
  isOfDatabase,
  isOutstanding,
  isProved,
  outboxReport,
  type Checks,
  type InitReport,
  type ReportedStep,
} from './report.js';
import { expectedTopology } from './relay.js';
import { applicationAdvice } from './schema-tools/advice.js';
import { tableText } from './table-text.js';
import { terminalAsker, type Asker } from './asker.js';
import {
  applicationText,
  checksText,
  filesText,
  firstStartText,
  foundText,
  nextText,
  passwordText,
  stepsText,
} from './text.js';
import { isLoginOf, isUrlOf, roleVariableOf, textOf, variablesOf, type Variables } from './variables.js';
import { excludeFromBuild, ignoreOffsets, writeConfig, writeEnvFile } from './write-files.js';

/**
 * Inspects the database, decides the config, writes the files, runs the approved statements and checks the result.
 * Nothing is written until everything is decided. Files are written before statements run, so that a password is saved
 * before the server has it.
 */
export async function init(
  flags: InitOptions,
  streams: Streams,
  asker: Asker | null = flags.json === true ? null : terminalAsker(streams),
): Promise<void> {
  const out = chooseConfigFile(flags);
  amendInvocation({ config: out.name === DEFAULT_CONFIG_FILE ? undefined : out.name });
  const connection = await withSuffix(await askTarget(flags.url, asker));
  const before = textOf(path.resolve(out.name));
  const isKept = flags.force !== true || !out.isWritable;
  const needsDestination = out.isYaml && (before === '' || !isKept);
  const options = { ...flags, role: roleAt(connection, flags.role), needsDestination };
  const database = await openDatabase(connection);
  const variable = roleVariableOf(
    before,
    textOf(path.resolve(options.variables ?? DEFAULT_ENV_FILE)),
    loginAt(connection, options.role),
  );
  const existing = await readExistingConfig(out.name, connection, options, isKept);
  const plan = await planInit(database, connection, existing, before, asker);
  const { survey, decision, steps } = plan;
  const colors = colorsFor(streams.stdout);
  const print = (text: string): Promise<void> =>
    options.json === true ? Promise.resolve() : written(styled(streams.stdout), text);

  const planned = reportOf({ ...plan, out, connection, variable, existing });
  await print(foundText(planned, colors));
  const runnable = steps.filter(({ by }) => by === null);
  if (options.apply !== true && runnable.length > 0) await print(stepsText(planned.steps, colors));
  const runs = runnable.length > 0 && (options.apply ?? (await asksToRun(options, runnable, asker)));

  const needsPassword = steps.some(hasPassword);
  const login = loginAt(connection, decision.choice.role);
  const envName = options.variables ?? defaultEnvFile(login, variable, runs && runnable.some(hasPassword));
  const file = envName === null ? null : { name: envName, text: textOf(path.resolve(envName)) };
  const roleExists = !needsPassword && (await database.accountOf(decision.choice.role)) !== null;
  const force = options.force === true;
  const variables = variablesOf({
    connection,
    decision,
    user: survey.user,
    roleExists,
    file,
    force,
    variable,
  });
  const files = writeFiles(options, out, planned.config.text, envName, variables);
  if (files.envFile !== null) amendInvocation({ dotenv: files.envFile.file });
  searchConfig(process.cwd(), notify.bind(undefined, streams.stderr));
  const ignored = ignoredOffsets(decision, files);
  const tsconfig =
    files.config === 'written' && !out.isYaml ? excludeFromBuild(path.resolve(out.name)) : null;
  if (tsconfig !== null)
    notify(
      streams.stderr,
      `added ${path.basename(out.name)} to "exclude" in ${tsconfig}, so that your build keeps its layout`,
    );

  const done = new Set<Step>();
  const reportWith = (checks: Checks | null): InitReport => {
    const reported = steps.map((step) => ({ ...step, done: done.has(step) }));
    return finished({ planned, files, variables, options, steps: reported, checks, relay: decision.relay });
  };
  const show = async (report: InitReport): Promise<void> => {
    if (options.json === true) await written(streams.stdout, json(report));
    const shown = runs ? report.steps.filter(({ by, done }) => by !== null || done) : report.steps;
    if (runs || runnable.length === 0) await print(stepsText(shown, colors));
    await print(
      filesText(report, out, ignored, colors) +
        passwordText(report, variables.password !== null, envName, variable),
    );
  };
  try {
    if (runs) await database.run(steps, variables.password, (step) => done.add(step));
  } catch (error) {
    await show(reportWith(null));
    throw error;
  }
  let report = reportWith(null);
  let starts: readonly string[] = [];
  if (runs || options.apply === true) {
    const { noteFirstStarts, prove } = await import('./prove.js');
    const values = valuesOf(login, variable, connection, files, variables);
    const url = values.get(variable);
    const logins = { admin: connection, url: url ?? null };
    starts = await noteFirstStarts(report, plan, new Map([[variable, connection.url], ...values]), logins);
    report = {
      ...reportWith(await prove(report, plan, before, values, url)),
      notes: [...planned.notes, ...starts],
    };
  }
  await show(report);
  await print(checksText(report, colors) + firstStartText(starts, colors));
  await print(applicationText(report, colors) + nextText(report, colors));
  refuseFailures(report);
}

/** The variables as the config will read them. A URL of another user would prove nothing about the role. */
function valuesOf(
  login: string,
  variable: string,
  { target }: ConnectionTarget,
  { envFile }: Files,
  { known }: Variables,
): ReadonlyMap<string, string> {
  const text = envFile === null ? '' : textOf(path.resolve(envFile.file));
  const values = new Map(known.map(({ name, value }) => [name, valueIn(text, name) ?? value]));
  const saved = valueIn(text, variable) ?? '';
  const exported = process.env[variable] ?? '';
  const url = isUrlOf(login, saved)
    ? saved
    : (known.find(({ name }) => name === variable)?.value ??
      (isUrlOf(login, exported) && parseTarget(exported).target === target ? exported : undefined));
  if (url !== undefined) values.set(variable, url);
  return values;
}

/** Throws `CLI_INIT_CHECKS` if a check fails that neither a remaining step nor another service can account for. */
function refuseFailures({ checks, steps }: InitReport): void {
  const failed = failuresOf(checks).filter(isOfDatabase);
  if (failed.length === 0 || steps.some((step) => !step.done && isBlocking(step))) return;
  throw new CliError(
    'CLI_INIT_CHECKS',
    `The setup is not finished, because these checks fail: ${failed.map(({ check }) => check).join(', ')}.`,
    advise`Apply the remedy of each, and run ${strandline('doctor')}.`,
  );
}

/** The default env file is used if a password is generated, or if an earlier run saved this role's login there. */
function defaultEnvFile(login: string, variable: string, makesPassword: boolean): string | null {
  return makesPassword || isLoginOf(login, textOf(path.resolve(DEFAULT_ENV_FILE)), variable)
    ? DEFAULT_ENV_FILE
    : null;
}

async function asksToRun(
  { dryRun }: InitOptions,
  steps: readonly Step[],
  asker: Asker | null,
): Promise<boolean> {
  if (asker === null || dryRun === true) return false;
  return asker.confirm(`Run these ${String(steps.length)} statements now?`);
}

function undone(step: Step): ReportedStep {
  return { ...step, done: false };
}

interface Files {
  readonly config: InitReport['config']['result'];
  readonly envFile: InitReport['envFile'];
}

function writeFiles(
  { force, dryRun }: InitOptions,
  { name, isWritable }: ConfigFile,
  text: string,
  envName: string | null,
  { known, replaced }: Variables,
): Files {
  if (dryRun === true) return { config: 'dry run', envFile: null };
  const envFile =
    envName === null ? null : { file: envName, result: writeEnvFile(path.resolve(envName), known, replaced) };
  return { config: isWritable ? writeConfig(path.resolve(name), text, force === true) : 'kept', envFile };
}

/** The directory that was listed in .gitignore, or null. A config that was kept may save its offsets elsewhere. */
function ignoredOffsets({ offsets }: Decision, { config }: Files): string | null {
  if ('redis' in offsets || config === 'dry run' || config === 'kept') return null;
  return ignoreOffsets(process.cwd(), offsets.directory) ? offsets.directory : null;
}

interface Planned extends InitPlan {
  readonly out: ConfigFile;
  readonly connection: ConnectionTarget;
  readonly variable: string;
  readonly existing: ExistingConfig;
}

function reportOf({
  out,
  connection,
  survey,
  decision,
  store,
  steps,
  variable,
  existing,
  warnings,
  kept,
  accessNotes,
}: Planned): InitReport {
  const { choice, offsets, webhook, relay, key, candidate, tables } = decision;
  const { flavour, version, user, tableCount } = survey;
  const isOther = (table: TableFacts): boolean => tableText(table) !== tableText(choice.table);
  const onGap = chooseOnGap(choice, candidate === null ? [] : [candidate.table, ...tables.filter(isOther)]);
  const { deletesRows } = onGap;
  const topology = relay && expectedTopology(relay);
  const text = configText({
    flavour,
    choice,
    offsets,
    variable,
    database: survey.database,
    hasStart: existing.options.hasStart === true,
    isStoreShared: store.schema === null,
    isYaml: out.isYaml,
    // Beside a YAML config that is kept, no handler was chosen, and the text is only an example.
    webhook: webhook !== null || out.isYaml,
    relay,
    key,
    deletesRows,
    onGap,
    createdAt: creationColumn(tables),
  });
  return {
    server: { flavour, version, target: connection.target, user, tables: tableCount },
    notes: [
      ...survey.notes,
      ...store.notes,
      ...(topology === null ? [] : [topology]),
      ...existing.notes,
      ...(warnings.length > 0 ? warnings : otherTableNotes(survey, existing, kept)),
      ...frameworkNotes(),
    ],
    pipeline: choice.name,
    outbox: outboxReport(decision),
    preview: candidate === null ? null : previewOf(candidate.table, choice.mapping),
    others: outboxesAmong(survey.tables)
      .filter(({ table }) => !tables.includes(table))
      .map(({ table, score }) => ({ table: tableText(table), score })),
    history: { payloads: deletesRows },
    prune: choice.prune ?? null,
    onGap: { action: onGap.action, explanation: onGap.explanation },
    config: { file: out.name, result: 'dry run', text },
    steps: steps.map(undone),
    application: applicationAdvice({ survey, decision, store, steps, accessNotes }),
    envFile: null,
    variables: [],
    checks: null,
    complete: false,
    next: [],
  };
}

interface Finished {
  readonly planned: InitReport;
  readonly files: Files;
  readonly variables: Variables;
  readonly options: InitOptions;
  readonly steps: readonly ReportedStep[];
  readonly checks: Checks | null;
  readonly relay: Decision['relay'];
}

/** Whether the checks have shown that the relay's client library is installed. */
function hasClient(checks: Checks | null): boolean {
  return checks?.skipped === null && !checks.findings.some(({ check }) => check === 'broker-client');
}

function finished({ planned, files, variables, options, steps, checks, relay }: Finished): InitReport {
  const text = files.envFile === null ? '' : textOf(path.resolve(files.envFile.file));
  const toSet = variables.shown.filter(({ name }) => valueIn(text, name) === null);
  const needsApply = options.dryRun === true || steps.some((step) => step.by === null && isOutstanding(step));
  return {
    ...planned,
    config: { ...planned.config, result: files.config },
    steps,
    envFile: files.envFile,
    variables: toSet,
    checks,
    complete: isProved(checks) && !steps.some(isOutstanding),
    next: [
      ...(relay === null || hasClient(checks) ? [] : [installCommand(relay.packages)]),
      ...(needsApply
        ? [applyCommand(options, variables.shown, planned.config.file)]
        : nextCommands(planned.config.file, files.envFile?.file ?? null, variables.shown)),
    ],
  };
}
