import { amendInvocation } from '@strandline/core/remedy';
import { advise, strandline } from '@strandline/core';
import path from 'node:path';
import { hasPassword, isBlocking, type ConnectionTarget, type Step } from '@strandline/source-kit/setup';
import { searchConfig } from '../config/find-config.js';
import { CliError } from '../errors.js';
import { styled } from '../output/escaping.js';
import { colorsFor, notify, written, type Streams } from '../output/streams.js';
import { json } from '../output/text.js';
import { needsFlag } from './application.js';
import { askTarget } from './ask-target.js';
import { chooseConfigFile, isSameConfig, keepConfig, type ConfigFile } from './config-file.js';
import { parseTarget } from './connection-url.js';
import type { Decision } from './decide.js';
import { valueIn } from './env-text.js';
import { loginAt, roleAt, withSuffix } from './login-suffix.js';
import { answersOf, applyCommand, installCommand, nextCommands, setupCommand } from './next-commands.js';
import { DEFAULT_CONFIG_FILE, DEFAULT_ENV_FILE, type InitOptions } from './options.js';
import { planInit, propose, type InitPlan, type Proposal, type WrittenConfig } from './plan.js';
import {
  failuresOf,
  isOfDatabase,
  isOutstanding,
  isProved,
  reportOf,
  type Applied,
  type Checks,
  type InitReport,
} from './report.js';
import { applicationAdvice } from './schema-tools/advice.js';
import { terminalAsker, type Asker } from './asker.js';
import { filesText, foundText, outcomeText, passwordText, stepsText } from './text.js';
import { isLoginOf, isUrlOf, roleVariableOf, textOf, variablesOf, type Variables } from './variables.js';
import { excludeFromBuild, ignoreOffsets, writeConfig, writeEnvFile } from './write-files.js';

/**
 * Inspects the database, decides the config, writes the files, runs the approved statements and checks the result.
 * Nothing is written until everything is decided. Files are written before statements run, so that a password is saved
 * before the server has it.
 *
 * It never loads an existing config. A repeated run, as after a restart of the server, finds the config that it would write, and
 * continues. Beside any other it names `setup`.
 */
export async function init(
  flags: InitOptions,
  streams: Streams,
  applyPlan: (plan: InitPlan, config: WrittenConfig, password: string | null) => Promise<Applied>,
  asker: Asker | null = flags.json === true ? null : terminalAsker(streams),
): Promise<void> {
  const out = chooseConfigFile(flags);
  amendInvocation({ config: out.name === DEFAULT_CONFIG_FILE ? undefined : out.name });
  // A preview is useful beside a config too. Otherwise no answer could change that config.
  const mustMatch = out.isKept && flags.dryRun !== true;
  const questioner = mustMatch ? null : asker;
  let proposal: Proposal;
  try {
    const admin = await withSuffix(await askTarget(flags.url, asker));
    const own = { role: roleAt(admin, flags.role), needsDestination: out.isYaml && !out.isKept };
    proposal = await propose(admin, { ...flags, ...own }, out.text, questioner);
  } catch (error) {
    if (!mustMatch || !(error instanceof CliError) || error.code !== 'CLI_INIT_MISSING') throw error;
    return keepConfig(out, flags, streams);
  }
  const { admin: connection, server, survey, decision } = proposal;
  const login = loginAt(connection, decision.choice.role);
  const variable = roleVariableOf(out.text, textOf(path.resolve(flags.variables ?? DEFAULT_ENV_FILE)), login);
  const proposed = reportOf(proposal, out, variable, flags.hasStart === true);
  const isOther = out.isKept && !isSameConfig(out.text, proposed.config.text);
  if (isOther && mustMatch) return keepConfig(out, flags, streams);

  if (flags.dryRun !== true)
    notify(streams.stderr, `acting on ${connection.protocol}://${connection.target}`);
  const plan = await planInit(proposal);
  const steps = plan.steps.map((step) => ({ ...step, done: false }));
  const planned = { ...proposed, steps, application: applicationAdvice(plan) };
  const colors = colorsFor(streams.stdout);
  const print = (text: string): Promise<void> =>
    flags.json === true ? Promise.resolve() : written(styled(streams.stdout), text);
  await print(foundText(planned, colors));
  const runnable = steps.filter(({ by }) => by === null);
  if (flags.apply !== true && runnable.length > 0) await print(stepsText(steps, colors));
  const runs = runnable.length > 0 && (flags.apply ?? (await asksToRun(flags, runnable, asker)));

  const envName = flags.variables ?? defaultEnvFile(login, variable, runs && runnable.some(hasPassword));
  const variables = variablesOf({
    connection,
    decision,
    user: survey.user,
    roleExists: !steps.some(hasPassword) && (await server.accountOf(decision.choice.role)) !== null,
    file: envName === null ? null : { name: envName, text: textOf(path.resolve(envName)) },
    force: flags.force === true,
    variable,
  });
  const files = writeFiles(flags, out, planned.config.text, envName, variables);
  if (files.envFile !== null && needsFlag(files.envFile.file, variable))
    amendInvocation({ dotenv: files.envFile.file });
  searchConfig(process.cwd(), notify.bind(undefined, streams.stderr));
  const ignored = ignoredOffsets(decision, files);
  const tsconfig =
    files.config === 'written' && !out.isYaml ? excludeFromBuild(path.resolve(out.name)) : null;
  if (tsconfig !== null)
    notify(
      streams.stderr,
      `added ${path.basename(out.name)} to "exclude" in ${tsconfig}, so that your build keeps its layout`,
    );

  let applied: Applied = { steps, checks: null, starts: [] };
  if (runs || flags.apply === true) {
    const values = valuesOf(login, variable, connection, files, variables);
    const config = { text: planned.config.text, variable, values };
    applied = await applyPlan(plan, config, variables.password);
  }
  const options = { ...(questioner && answersOf(decision)), ...flags };
  const again = isOther ? setupCommand(flags, out.name) : applyCommand(options, variables.shown, out.name);
  const report = finished(planned, applied, { files, variables, again, relay: decision.relay });
  if (flags.json === true) await written(streams.stdout, json(report));
  const shown = runs ? report.steps.filter(({ by, done }) => by !== null || done) : report.steps;
  if (runs || runnable.length === 0) await print(stepsText(shown, colors));
  await print(
    filesText(report, ignored, colors) + passwordText(report, variables.password !== null, envName, variable),
  );
  if (applied.error !== undefined) throw applied.error;
  await print(outcomeText(report, applied.starts, colors));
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

interface Files {
  readonly config: InitReport['config']['result'];
  readonly envFile: InitReport['envFile'];
}

function writeFiles(
  { dryRun }: InitOptions,
  { name, isKept }: ConfigFile,
  text: string,
  envName: string | null,
  { known, replaced }: Variables,
): Files {
  if (dryRun === true) return { config: 'dry run', envFile: null };
  const envFile =
    envName === null ? null : { file: envName, result: writeEnvFile(path.resolve(envName), known, replaced) };
  return { config: isKept ? 'same' : writeConfig(path.resolve(name), text), envFile };
}

/** The directory that was listed in .gitignore, or null. */
function ignoredOffsets({ offsets }: Decision, { config }: Files): string | null {
  if ('redis' in offsets || config === 'dry run') return null;
  return ignoreOffsets(process.cwd(), offsets.directory) ? offsets.directory : null;
}

interface Finished {
  readonly files: Files;
  readonly variables: Variables;
  /** The command that runs the statements. */
  readonly again: string;
  readonly relay: Decision['relay'];
}

/** Whether the checks have shown that the relay's client library is installed. */
function hasClient(checks: Checks | null): boolean {
  return checks?.skipped === null && !checks.findings.some(({ check }) => check === 'broker-client');
}

function finished(
  planned: InitReport,
  { steps, checks, starts }: Applied,
  { files, variables, again, relay }: Finished,
): InitReport {
  const text = files.envFile === null ? '' : textOf(path.resolve(files.envFile.file));
  const toSet = variables.shown.filter(({ name }) => valueIn(text, name) === null);
  const needsApply =
    files.config === 'dry run' || steps.some((step) => step.by === null && isOutstanding(step));
  return {
    ...planned,
    notes: [...planned.notes, ...starts],
    config: { ...planned.config, result: files.config },
    steps,
    envFile: files.envFile,
    variables: toSet,
    checks,
    complete: isProved(checks) && !steps.some(isOutstanding),
    next: [
      ...(relay === null || hasClient(checks) ? [] : [installCommand(relay.packages)]),
      ...(needsApply
        ? [again]
        : nextCommands(planned.config.file, files.envFile?.file ?? null, variables.shown)),
    ],
  };
}
