import path from 'node:path';
import type { Pipeline } from '@strandline/pipeline';
import { SetupError } from '@strandline/source-kit/setup';
import { Option, type Command } from 'commander';
import { confirm, mustBeConfirmable } from '../command-kit/confirm.js';
import { withJson, withPipeline, withYes, type PipelineFlags } from '../command-kit/options.js';
import type { CommandRunner } from '../command-kit/runner.js';
import { findConfig } from '../config/find-config.js';
import { configuredOf } from '../init/configured.js';
import { shownUrl } from '../init/connection-url.js';
import { DEFAULT_ENV_FILE } from '../init/options.js';
import { isOfDatabase } from '../init/report.js';
import { writeEnvFile } from '../init/write-files.js';
import { examinationText } from '../inspect/examination-text.js';
import { query, valueOf } from '../inspect/query.js';
import { styled, verbatim } from '../output/escaping.js';
import { describeError } from '../output/print-error.js';
import { colorsFor, written, type Streams } from '../output/streams.js';
import { json, printable } from '../output/text.js';
import { exitCodes, type ExitCode } from '../process/exit-codes.js';
import { wakeWatchers } from '../process/watched.js';
import { findLogins, type Logins } from '../setup/login.js';
import { planReset, resetPlanText, type ResetPlan } from '../setup/reset-plan.js';
import { Setup } from '../setup/setup.js';
import { examineStarts, machineNotes, stopsStart } from '../setup/start-checks.js';
import { reportText, scriptText } from '../setup/text.js';

interface SetupFlags extends PipelineFlags {
  readonly url?: string;
  readonly variables: string;
  readonly sql?: true;
  readonly reset?: true;
  readonly newEnvironment?: true;
  readonly newConsumer?: true;
  readonly acceptOrder?: true;
  readonly start?: 'now' | 'snapshot';
  readonly yes?: true;
}

const HELP = `
Creates what the pipelines of the config need in one database: the role, the publication, the SQL store and the grants, including
an inbox's. It then runs the checks of a start and of doctor. It is safe to run again, and never writes a config or changes a password.

It also draws the starting line of a new pipeline, whose first start delivers every row that commits after the set-up.
A repeated set-up does not move the line.

The role and its password are those in STRANDLINE_DATABASE_URL. If that is not set, they come from the env file, or are
generated and saved there. Without --dotenv, setup loads the file of --variables. It leaves out the default,
.env.strandline, if that is for a database of another name than the administrator's.

--reset is for a database that was recreated or copied for development or tests. It discards the progress, dead letters and
history that the pipelines have in this database: all of them, or the one that --pipeline names. It first shows what each would
lose, and whether it could continue, and then draws a new line. After a restore of production, use verify --repair instead.

--new-environment answers a first start that has found the pipeline's offset for another database of this name, or a replaced
table. It discards nothing, and moves no line. Do not use it if production has moved here.

--new-consumer answers a first start that has found another pipeline on the outbox, which is not in this config. Do not use it
if that pipeline was renamed.

--accept-order answers a first start or a start snapshot that has found two rows of one key without a known order. They are
then delivered in the order that it has named. It accepts nothing in advance, moves no line, and does not apply to
later repairs or rebuilds.

--start snapshot makes the first start deliver the existing rows too, such as seed events. A pipeline that has run ignores it.

Exit codes:
  0    the database fits the config, and the pipelines will start
  1    the server is unreachable or refused a statement, a manual step remains, higher limits await a restart,
       onGap: 'repair' has no known order, or a start would stop, or cannot be checked because Redis is down
       or the password unknown
  2    invalid arguments or config
`;

export function addSetup(program: Command, runner: CommandRunner): void {
  withYes(withJson(withPipeline(program.command('setup'))))
    .description('make a database fit an existing config')
    .option(
      '--url <url>',
      "URL of the database's administrator (default: DATABASE_URL, also from .env, or else the pipeline's own)",
    )
    .option('--variables <file>', "env file with the role's URL", DEFAULT_ENV_FILE)
    .addOption(
      new Option('--sql', 'print the statements for a migration, and change nothing').conflicts([
        'reset',
        'json',
      ]),
    )
    .option('--reset', 'also discard what the pipelines have stored for this database; asks first')
    .addOption(
      new Option('--new-environment', 'confirm that this database has not replaced another one').conflicts(
        'sql',
      ),
    )
    .addOption(
      new Option('--new-consumer', 'confirm that the pipeline is not another one under a new name').conflicts(
        'sql',
      ),
    )
    .addOption(
      new Option('--accept-order', 'accept the order of the rows with which the pipeline begins').conflicts(
        'sql',
      ),
    )
    .addOption(
      new Option(
        '--start <where>',
        'snapshot also delivers the existing rows at the first start (default: now)',
      )
        .choices(['now', 'snapshot'])
        .conflicts('sql'),
    )
    .addHelpText('after', HELP)
    .action(async (flags: SetupFlags) => {
      let logins: Logins;
      let file: string;
      try {
        file = findConfig(flags.config, process.cwd(), () => undefined);
        logins = await findLogins(file, flags, runner.envFile);
      } catch (error) {
        runner.streams.stderr.write(describeError(error, { verbose: flags.verbose === true }));
        runner.exitCode =
          error instanceof SetupError && error.code !== 'SETUP_URL' ? exitCodes.fault : exitCodes.usage;
        return;
      }
      const spec = { allPipelines: true, checksEnvironment: true } as const;
      await runner.run(flags, spec, ({ streams }, pipelines) => run(pipelines, logins, flags, streams));
      if (flags.sql !== true && runner.exitCode === exitCodes.stopped) wakeWatchers(file);
    });
}

async function run(
  pipelines: readonly Pipeline[],
  logins: Logins,
  flags: SetupFlags,
  streams: Streams,
): Promise<ExitCode> {
  const { stdout } = streams;
  const setup = await Setup.open(pipelines, logins.admin?.url);
  const all = pipelines.map(({ name }) => name);
  if (flags.sql === true) {
    await written(verbatim(stdout), scriptText(await setup.script(), setup.report.notes, all));
    return exitCodes.stopped;
  }
  // The config may take its URL from elsewhere.
  const isUsed = pipelines.some((one) => configuredOf(one)?.settings.url === logins.chosen?.url);
  const chosen = isUsed ? logins.chosen : null;
  const knowsLogin = chosen?.hasPassword !== false;
  const plans: ResetPlan[] = [];
  if (flags.reset === true) {
    if (!knowsLogin)
      throw new SetupError(
        'SETUP_LOGIN',
        "A reset needs the role's password. Nothing was changed.",
        `Set ${logins.variable}. A new role in that URL is created.`,
      );
    for (const one of pipelines) if (configuredOf(one) !== null) plans.push(await planReset(one));
    await written(flags.json === true ? streams.stderr : stdout, resetPlanText(plans, setup.address));
    try {
      mustBeConfirmable('A reset', flags.yes, streams);
    } catch (error) {
      streams.stderr.write(describeError(error, { verbose: false }));
      return exitCodes.usage;
    }
    const names = plans.map(({ pipeline }) => pipeline).join(', ');
    const question = `Discard the undelivered events, dead letters and history of ${names} in ${setup.address}? If this is production after a restore, answer no.`;
    await confirm(question, flags.yes, streams);
  }
  const loginNotes = new Set<string>();
  const keepLogin = (): void => {
    if (chosen !== null) loginNotes.add(saveLogin({ ...logins, chosen }, flags));
  };
  // A new password is saved just before the server gets it. A user who may not create the role may not even see that it exists.
  if (knowsLogin && logins.maySave) setup.beforeNewRole = keepLogin;
  else keepLogin();
  setup.hasOffset = async ({ name, offsets }) => valueOf(await query(() => offsets.load(name))) !== null;
  const colors = colorsFor(stdout);
  const applied = await setup.apply(flags, knowsLogin).catch(async (error: unknown) => {
    if (flags.json !== true && setup.report.steps.length > 0)
      await written(styled(stdout), reportText(setup.report, all, colors));
    throw error;
  });
  const { isApplied } = setup;
  const awaitsRestart = isApplied && !applied.complete;
  const isChecked = knowsLogin && isApplied;
  const examined = isChecked ? await examineStarts(pipelines) : [];
  const failures = examined
    .map(({ pipeline, findings }) => ({
      pipeline,
      findings: findings.filter((one) => one.result === 'fail' || stopsStart(one)),
    }))
    .filter(({ findings }) => findings.length > 0);
  const fits =
    isApplied &&
    !failures.some(({ findings }) => findings.some((one) => one.result === 'fail' && isOfDatabase(one)));
  const stopped = pipelines.filter(
    ({ name }) =>
      !isChecked ||
      awaitsRestart ||
      setup.refusals.has(name) ||
      failures.some(({ pipeline, findings }) => pipeline === name && findings.some(stopsStart)),
  );
  const succeeds = fits && stopped.length === 0;
  const report = {
    ...applied,
    complete: succeeds,
    notes: [...loginNotes, ...applied.notes, ...machineNotes(failures)],
  };
  const names = stopped.map(({ name }) => name).join(', ');
  const text = [
    reportText(report, all, colors),
    failures.length === 0 ? '' : `\n${examinationText(failures, colors)}`,
    `\n${lastLine(printable(setup.address), names, { isApplied, awaitsRestart, fits, knowsLogin })}\n`,
  ];
  const canStart = applied.complete && !knowsLogin ? null : stopped.length === 0;
  await written(
    styled(stdout),
    flags.json === true
      ? json({ ...report, canStart, failures, ...(flags.reset && { reset: plans }) })
      : text.join(''),
  );
  return succeeds ? exitCodes.stopped : exitCodes.fault;
}

/** @param stopped the names of the pipelines that are not known to start */
function lastLine(
  address: string,
  stopped: string,
  {
    isApplied,
    awaitsRestart,
    fits,
    knowsLogin,
  }: Record<'isApplied' | 'awaitsRestart' | 'fits' | 'knowsLogin', boolean>,
): string {
  if (!isApplied)
    return 'The set-up is not finished. Run it with an administrator in --url, or do what is listed above and run it again.';
  if (awaitsRestart) return 'The set-up is not finished. Restart Postgres, and run it again.';
  if (!fits && stopped === '')
    return 'The set-up is not finished. Do what is listed above, and run it again.';
  if (!fits)
    return `The set-up is not finished, and ${stopped} will not start until you do what is listed above. Then run it again.`;
  if (!knowsLogin)
    return `${address} fits the config, but only a set-up with the role's password can tell whether ${stopped} will start.`;
  return `${address} fits the config${stopped === '' ? '' : `, but ${stopped} will not start until you do what is listed above`}.`;
}

/** Returns a sentence that says how the pipeline gets its URL. */
function saveLogin(
  { variable, chosen, maySave, needsFlag }: Logins & { readonly chosen: object },
  { variables: file }: SetupFlags,
): string {
  const shown = `${variable}=${shownUrl(chosen.url)}`;
  if (!chosen.hasPassword)
    return `The role exists and its password is unknown here, so the checks were not run. The pipeline needs ${shown}, with that password. If it is lost, set the variable to a new role and password, and run setup again.`;
  if (!maySave)
    return `${file} is for another database, and was not changed. Here the pipeline needs ${shown}, with the same password.`;
  writeEnvFile(path.resolve(file), [{ name: variable, value: chosen.url }]);
  const others = needsFlag ? `Give other commands --dotenv ${file}.` : 'Other commands load it.';
  return `${file} has the role's URL. It has mode 0600 and is listed in .gitignore. ${others}`;
}
