import { randomBytes } from 'node:crypto';
import { parseAddress, type Address } from '@strandline/admin/address';
import type { Logger } from '@strandline/core';
import type { Pipeline } from '@strandline/pipeline';
import { reportLoaded } from '@strandline/delivery/modules';
import { reserveForCommand } from '@strandline/delivery/starts';
import { stderrQueue } from '@strandline/delivery/stderr';
import { actingOn } from '../../command-kit/acting-on.js';
import type { CommandRunner } from '../../command-kit/runner.js';
import { exportedVariables } from '../../config/dotenv.js';
import { exitCodes, type ExitCode } from '../../process/exit-codes.js';
import { createLog, isVerbose, type LogLevel } from '../../output/log.js';
import { describeError } from '../../output/print-error.js';
import { choosePipeline, readConfig, type ReadConfig, type Report } from '../../config/read-config.js';
import { npmGone, untilStopped } from '../../process/signals.js';
import { supervise, type Failure } from '../../process/supervise.js';
import { warnIfUnableToDrain } from './no-drain.js';
import { asWatchedChild, watch } from './watch.js';

export interface RunOptions {
  /** The path as given, relative to the working directory. */
  readonly config: string | undefined;
  /** The names of the pipelines to run. Empty means all. */
  readonly pipelines: readonly string[];
  /** The unparsed address of the admin server. Without one, no server is started. */
  readonly admin: string | undefined;
  /** `/healthz` fails after this many milliseconds with pending work and no progress. */
  readonly stalledAfter: number;
  /** Rejects HTTP requests that change state. */
  readonly readOnly: boolean;
  readonly level: LogLevel;
  readonly watch?: boolean;
}

/** Runs the pipelines of a config until a signal or a fault; resolves with the exit code. */
export async function run(
  options: RunOptions,
  { envFile, notices }: Pick<CommandRunner, 'envFile' | 'notices'>,
): Promise<ExitCode> {
  const { config, level } = options;
  const exported = exportedVariables();
  // The config creates the pipelines' loggers, so only the environment can reach them.
  process.env['LOG_LEVEL'] = level;
  const verbose = isVerbose(level);
  const report: Report = (error, where, pipeline) => {
    stderrQueue().write(describeError(error, { where, verbose, pipeline }));
  };

  // Imported lazily, so that a deployed process does not load the formatter.
  if (process.stderr.isTTY) stderrQueue().format = (await import('../../output/readable-log.js')).readable;
  const log = createLog(level);
  const { drain = null, generatedToken = randomBytes(24).toString('hex') } = asWatchedChild() ?? {};
  if (options.watch === true && drain === null) return watch(untilStopped(), log, generatedToken, exported);
  if (envFile !== undefined) reportLoaded(envFile);
  for (const [level, message] of notices) log[level](message);
  // The config may start pipelines that it does not export.
  reserveForCommand([]);
  const stop = AbortSignal.any([drain, npmGone() ?? null].filter((one) => one !== null));
  const found = await exitingAt(stop, () => readConfig(config, report, log.warn.bind(log)));
  if (found === null) return exitCodes.usage;
  let pipelines: readonly Pipeline[];
  let address: Address | undefined;
  try {
    pipelines = chosenOf(found, options.pipelines);
    address = options.admin === undefined ? undefined : parseAddress(options.admin);
  } catch (error) {
    report(error);
    return exitCodes.usage;
  }

  for (const line of actingOn(pipelines)) log.info(line);
  warnIfUnableToDrain(log);
  try {
    const failures = await serve(
      pipelines,
      address,
      { ...options, drain, generatedToken },
      log,
      found.pipelines.map(({ name }) => name),
    );
    for (const { pipeline, error } of failures) report(error, `pipeline ${pipeline}`, pipeline);
    return failures.length === 0 ? exitCodes.stopped : exitCodes.fault;
  } catch (error) {
    report(error);
    return exitCodes.fault;
  }
}

/** A watcher and npm ask for a stop without a signal. While the config's code runs there is nothing to drain, and it may never finish. */
async function exitingAt<T>(stop: AbortSignal, load: () => Promise<T>): Promise<T> {
  const exit = (): never => process.exit(exitCodes.stopped);
  if (stop.aborted) exit();
  stop.addEventListener('abort', exit);
  try {
    return await load();
  } finally {
    stop.removeEventListener('abort', exit);
  }
}

function chosenOf(found: ReadConfig, names: readonly string[]): readonly Pipeline[] {
  if (names.length === 0) return found.pipelines;
  return [...new Set(names)].map((name) => choosePipeline(found, name));
}

/** The admin server starts before the pipelines and stops after them. */
async function serve(
  pipelines: readonly Pipeline[],
  address: Address | undefined,
  {
    stalledAfter,
    readOnly,
    drain,
    generatedToken,
  }: RunOptions & { readonly drain: AbortSignal | null; readonly generatedToken: string },
  log: Logger,
  exported: readonly string[],
): Promise<readonly Failure[]> {
  const stop = untilStopped(drain ?? undefined);
  const start = (): Promise<readonly Failure[]> => {
    const ended = supervise({ pipelines, stop, log });
    reserveForCommand(exported);
    return ended;
  };
  if (address === undefined) return start();
  const { serveAdmin } = await import('./serve-admin.js');
  await using _admin = await serveAdmin({ pipelines, address, log, stalledAfter, readOnly }, generatedToken);
  return await start();
}
