import { CHECK_ENVIRONMENT } from '@strandline/delivery/starts';
import type { Pipeline } from '@strandline/pipeline';
import { requireCapability, type Capability } from '../config/capabilities.js';
import { actingOn } from './acting-on.js';
import { mustBeConfirmable } from './confirm.js';
import { exitCodes, type ExitCode } from '../process/exit-codes.js';
import { setDefaultLevel } from '../output/log.js';
import type { PipelineFlags } from './options.js';
import { describeError } from '../output/print-error.js';
import { choosePipeline, readConfig, type ReadConfig, type Report } from '../config/read-config.js';
import { notify, type Streams } from '../output/streams.js';

/** How a command uses the config. If a requirement is not met, the command exits with the usage code. */
interface CommandSpec<K extends Capability> {
  /** The client of the pipeline that the action receives. */
  readonly needs?: K;
  /** Without `--pipeline`, use every pipeline of the config instead of requiring a single one. */
  readonly allPipelines?: true;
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
}

type Selection = readonly [Pipeline, ...Pipeline[]];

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
    options: PipelineFlags & { readonly yes?: true },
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
    let pipelines: Selection;
    let client: NonNullable<Pipeline[K]>;
    try {
      pipelines = select(config, options.pipeline, spec.allPipelines === true);
      client = spec.needs === undefined ? (undefined as never) : requireCapability(pipelines[0], spec.needs);
    } catch (error) {
      report(error);
      return;
    }

    if (this.changesSomething) for (const line of actingOn(pipelines)) notify(streams.stderr, line);
    // The pipelines that an error may concern.
    let concerned: Selection = pipelines;
    try {
      if (spec.checksEnvironment !== true)
        for (const pipeline of pipelines) {
          concerned = [pipeline];
          await checkEnvironment(pipeline);
        }
      concerned = pipelines;
      this.exitCode =
        (await action(
          { pipeline: pipelines[0].name, client, streams, configured: config.pipelines },
          pipelines,
        )) ?? exitCodes.stopped;
    } catch (error) {
      this.exitCode = exitCodes.fault;
      const names = concerned.map(({ name }) => name);
      report(error, `pipeline ${names.join(', ')}`, names.length === 1 ? names[0] : undefined);
    } finally {
      // Closes the connections that the action opened. A failure to close does not change the result.
      await Promise.all(pipelines.map((pipeline) => pipeline.stop().catch(() => undefined)));
    }
  }
}

async function checkEnvironment(
  pipeline: Pipeline & { [CHECK_ENVIRONMENT]?(): Promise<void> },
): Promise<void> {
  await pipeline[CHECK_ENVIRONMENT]?.();
}

function select(config: ReadConfig, name: string | undefined, all: boolean): Selection {
  if (!all) return [choosePipeline(config, name)];
  // A config without pipelines does not load.
  return (name === undefined ? config.pipelines : [choosePipeline(config, name)]) as Selection;
}
