import { CHECK_ENVIRONMENT } from '@strandline/delivery/starts';
import type { Pipeline } from '@strandline/pipeline';
import { requireCapability, type Capability } from '../config/capabilities.js';
import { actingOn } from './acting-on.js';
import { mustBeConfirmable } from './confirm.js';
import { exitCodes, type ExitCode } from '../process/exit-codes.js';
import { setDefaultLevel } from '../output/log.js';
import type { PipelineFlags } from './options.js';
import { describeError, isStrandlineError } from '../output/print-error.js';
import { choosePipeline, readConfig, type ReadConfig, type Report } from '../config/read-config.js';
import { JoinedOutput, type Format } from '../output/joined.js';
import { notify, type Streams } from '../output/streams.js';

/**
 * How a command uses the config. If a requirement is not met, the command exits with the usage code.
 *
 * Without `--pipeline`, the action of a command that merely reads is called for each pipeline. Any other command needs a single
 * pipeline. So does its dry run, which must show what the same command would do.
 */
export interface CommandSpec<K extends Capability> {
  /** The client of the pipeline that the action receives. */
  readonly needs?: K;
  /** Call the action once, with every pipeline. */
  readonly allPipelines?: true;
  /** Call the action for each of these pipelines, even if the command changes something. It may throw to refuse the config. */
  readonly each?: (pipelines: Selection) => readonly Pipeline[];
  /** For an output that is not simply text, or one JSON value with `--json`. */
  readonly format?: Format;
  /** The codes with which a pipeline answers that it lacks what the arguments name. That is an error only if no pipeline has it. */
  readonly notHere?: readonly string[];
  /** Names a change that the action asks to confirm. Without a terminal or `--yes`, the config is not even loaded. */
  readonly confirms?: string | undefined;
  /** By default pipelines log only warnings, unless LOG_LEVEL is set. This keeps their usual level. */
  readonly keepLogLevel?: true;
  /** Every other command first warns if a start would ask which environment this is. This one reports that itself. */
  readonly checksEnvironment?: true;
}

export interface CommandContext<Client> {
  /** The name of the selected pipeline. */
  readonly pipeline: string;
  readonly client: Client;
  readonly streams: Streams;
  /** Every pipeline of the config, whichever is selected. An action that uses another one stops it. */
  readonly configured: readonly Pipeline[];
  /** The action is called for other pipelines too. */
  readonly isOneOfSeveral?: boolean;
}

export type Selection = readonly [Pipeline, ...Pipeline[]];

/** The `each` of a command that changes something in every pipeline. */
export const everyPipeline = (pipelines: Selection): Selection => pipelines;

/** Of several results, the command exits with the first in this list. */
const WORST_FIRST = (['fault', 'usage', 'missing', 'interrupted', 'unknown'] as const).map(
  (name) => exitCodes[name],
);

/** The body of a command. It may resolve with an exit code; the default is success. */
export type Action<Client> = (
  context: CommandContext<Client>,
  pipelines: Selection,
) => Promise<ExitCode> | Promise<void>;

/** Holds the streams and the exit code of one invocation, and runs commands against the config. */
export class CommandRunner {
  readonly streams: Streams;
  exitCode: ExitCode = exitCodes.stopped;
  /** Whether the command names its database before it acts. */
  changesSomething = false;
  /** The env file that was loaded, if any. */
  envFile: string | undefined;
  /** What `run` has to say about that file once it has a log. */
  readonly notices: (readonly [level: 'info' | 'warn', message: string])[] = [];

  constructor(streams: Streams) {
    this.streams = streams;
  }

  /** Loads the config, calls the action with pipelines that are not started, prints any error and sets `exitCode`. */
  async run<K extends Capability = never>(
    options: PipelineFlags & { readonly yes?: true; readonly dryRun?: true },
    spec: CommandSpec<K>,
    action: Action<NonNullable<Pipeline[K]>>,
  ): Promise<void> {
    const { streams } = this;
    const report: Report = (error, where, pipeline) => {
      const { verbose = false, json } = options;
      streams.stderr.write(describeError(error, { where, verbose, pipeline, json }));
    };

    this.exitCode = exitCodes.usage;
    try {
      if (spec.confirms !== undefined) mustBeConfirmable(spec.confirms, options.yes, streams);
    } catch (error) {
      streams.stderr.write(describeError(error, { verbose: false }));
      return;
    }
    if (spec.keepLogLevel !== true) setDefaultLevel('warn');
    const config = await readConfig(options.config, report, notify.bind(undefined, streams.stderr));
    if (config === null) return;
    const readsEach = !this.changesSomething && options.dryRun !== true;
    let calls: readonly Selection[];
    try {
      calls = select(config, options.pipeline, readsEach ? { each: everyPipeline, ...spec } : spec);
    } catch (error) {
      report(error);
      return;
    }
    const selected = calls.flat();
    if (this.changesSomething)
      for (const line of actingOn(options.pipeline === undefined ? config.pipelines : selected))
        notify(streams.stderr, line);

    const isOneOfSeveral = calls.length > 1;
    const format = spec.format ?? (options.json === true ? 'json' : 'text');
    const joined = isOneOfSeveral ? new JoinedOutput(streams.stdout, format) : null;
    const lacking: (() => void)[] = [];
    const call = async (pipelines: Selection): Promise<ExitCode> => {
      const [first] = pipelines;
      // The pipelines that an error may concern, and its exit code.
      let [concerned, code]: [Selection, ExitCode] = [[first], exitCodes.usage];
      try {
        const client = spec.needs === undefined ? (undefined as never) : requireCapability(first, spec.needs);
        code = exitCodes.fault;
        if (spec.checksEnvironment !== true)
          for (const pipeline of pipelines) {
            concerned = [pipeline];
            await checkEnvironment(pipeline);
          }
        concerned = pipelines;
        const own = joined === null ? streams : { ...streams, stdout: joined.of(first.name) };
        const context = { pipeline: first.name, client, streams: own, configured: config.pipelines };
        return (await action({ ...context, isOneOfSeveral }, pipelines)) ?? exitCodes.stopped;
      } catch (error) {
        const names = concerned.map(({ name }) => name);
        const where = code === exitCodes.usage ? undefined : `pipeline ${names.join(', ')}`;
        const print = (): void => {
          report(error, where, names.length === 1 ? names[0] : undefined);
          joined?.failed(first.name, error);
        };
        const isNotHere = isStrandlineError(error) && spec.notHere?.includes(error.code) === true;
        if (isNotHere && lacking.push(print) < calls.length) return exitCodes.stopped;
        for (const printOne of isNotHere ? lacking : [print]) printOne();
        return code;
      }
    };
    try {
      const codes: ExitCode[] = [];
      // Lines can be mixed, and those of `tail` have no end to wait for.
      if (format === 'lines') codes.push(...(await Promise.all(calls.map(call))));
      else for (const pipelines of calls) codes.push(await call(pipelines));
      await joined?.end();
      this.exitCode = WORST_FIRST.find((code) => codes.includes(code)) ?? exitCodes.stopped;
    } catch (error) {
      this.exitCode = exitCodes.fault;
      report(error);
    } finally {
      // Closes the connections that the action opened. A failure to close does not change the result.
      await Promise.allSettled(selected.map((pipeline) => pipeline.stop()));
    }
  }
}

async function checkEnvironment(
  pipeline: Pipeline & { [CHECK_ENVIRONMENT]?(): Promise<void> },
): Promise<void> {
  await pipeline[CHECK_ENVIRONMENT]?.();
}

/** The pipelines of each call of the action. */
function select(
  config: ReadConfig,
  name: string | undefined,
  { allPipelines, each }: CommandSpec<Capability>,
): readonly Selection[] {
  // A config without pipelines does not load.
  const all = config.pipelines as Selection;
  if (name === undefined && allPipelines === true) return [all];
  if (name === undefined && each !== undefined) return each(all).map((pipeline) => [pipeline]);
  return [[choosePipeline(config, name)]];
}
