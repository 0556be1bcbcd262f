import { databaseOf, recordOf, type OutboxEvent } from '@strandline/core';
import { shortKey, type LogTarget, type Pipeline } from '@strandline/pipeline';
import { Option, type Command } from 'commander';
import {
  withFullKey,
  parseLimit,
  withJson,
  withPipeline,
  type PipelineFlags,
} from '../command-kit/options.js';
import { resolveLogTarget, parseLogTarget, LOG_TARGET_HELP } from '../command-kit/log-target.js';
import type { CommandRunner } from '../command-kit/runner.js';
import { differenceOf } from '../config/same-database.js';
import { untilStopped } from '../process/signals.js';
import { writtenToReader, type Streams } from '../output/streams.js';
import { json, printable } from '../output/text.js';

const HELP = `
Prints one line per event: commit time, key, type, id and position. It does not read or save an offset, and calls no
handler. Press Ctrl-C to stop. Pipelines that read the same events are shown once, through the first of them. If some
read others, each line begins with a pipeline's name, and --limit applies to each.
${LOG_TARGET_HELP}
Exit codes:
  0    stopped by Ctrl-C, --limit or a closed pipe
  1    failed
  2    invalid arguments or config
`;

export function addTail(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('tail')))
    .description('show outbox rows as they commit, in commit order')
    .addOption(
      new Option('--from <point>', 'start after this point (default: now)').argParser(parseLogTarget),
    )
    .option('-k, --key <key>', 'only this key')
    .option('--type <type>', 'only this event type')
    .option('--payload', 'include payloads')
    .addOption(new Option('--limit <count>', 'exit after this many events').argParser(parseLimit))
    .addHelpText('after', HELP)
    .action((options: TailCommandOptions) => {
      let stop: AbortSignal | undefined;
      return runner.run(options, { each: withOwnEvents, format: 'lines' }, ({ streams }, [pipeline]) =>
        tail(pipeline, options, streams, (stop ??= untilStopped())),
      );
    });
}

/** Leaves out a pipeline for which an earlier one would print the same lines. A publication can filter the rows. */
function withOwnEvents(pipelines: readonly Pipeline[]): Pipeline[] {
  const viewOf = ({ source }: Pipeline): string =>
    JSON.stringify([source.keyMapping?.contents, databaseOf(source)?.settings().publication]);
  return pipelines.filter(
    (one, at) =>
      !pipelines
        .slice(0, at)
        .some((other) => differenceOf(one, other) === null && viewOf(one) === viewOf(other)),
  );
}

interface TailCommandOptions extends PipelineFlags {
  readonly from?: LogTarget | 'earliest' | 'now';
  readonly key?: string;
  readonly type?: string;
  readonly payload?: true;
  readonly limit?: number;
}

/** Prints one line per event until the signal aborts, the limit is reached or the pipe closes. */
export async function tail(
  pipeline: Pipeline,
  options: TailCommandOptions,
  streams: Streams,
  stop: AbortSignal,
): Promise<void> {
  const { key, type, limit = Infinity } = await withFullKey(pipeline, options);
  const from = await resolveLogTarget(options.from, pipeline, streams);
  const events = pipeline.tail({
    ...(from === undefined ? {} : { from }),
    ...(key === undefined ? {} : { key }),
    ...(type === undefined ? {} : { type }),
    signal: stop,
  });
  const line = options.json === true ? jsonLine : textLine;
  let count = 0;
  for await (const event of events) {
    if (!(await writtenToReader(streams.stdout, line(event, options.payload === true)))) return;
    count += 1;
    if (count >= limit) return;
  }
}

/** Without `--payload`, the only application data printed is the id, key and type. */
function jsonLine(event: OutboxEvent, withPayload: boolean): string {
  if (withPayload) return json(recordOf(event));
  const { id, key, type, position, table, transaction } = event;
  return json({ id, key, type, position, table, transaction });
}

function textLine(
  { transaction, key, type, id, position, payloadText }: OutboxEvent,
  withPayload: boolean,
): string {
  const fields = [transaction.commitTime, shortKey(key), type ?? '-', id, position];
  if (withPayload) fields.push(payloadText ?? 'NULL');
  return `${fields.map(printable).join('  ')}\n`;
}
