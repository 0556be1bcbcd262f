import { durationText } from '@strandline/core';
import {
  shortKey,
  type HistoryCoverage,
  type KeyEvents,
  type HistoryClient,
  type Pipeline,
} from '@strandline/pipeline';
import { Option, type Command } from 'commander';
import {
  parseLimit,
  withJson,
  withPipeline,
  withFullKey,
  type PipelineFlags,
} from '../command-kit/options.js';
import type { CommandRunner } from '../command-kit/runner.js';
import { explainKeys } from '../inspect/explain-keys.js';
import { written } from '../output/streams.js';
import { amount, printable, table, json } from '../output/text.js';

interface HistoryOptions extends PipelineFlags {
  readonly key?: string;
  readonly limit?: number;
}

const HELP = `
With --key, lists the recorded events of that key, oldest first. Without it, lists the ranges of the log that are recorded.
It changes nothing, and the pipeline need not be running.

An event is delivered, pending, parked (any waiting dead letter), skipped (its dead letter was skipped or discarded),
filtered or erased. It is recorded a few seconds after it, or any later event, has settled. Its type and group come from
its dead letter, the history's payloads or its outbox row. If that row is deleted, changed or unreadable, the list says so.

Exit codes:
  0    success, even if the key has no events
  1    failed
  2    invalid arguments, or the config has no history
`;

export function addHistory(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('history')))
    .description('show the recorded events of a key')
    .option('-k, --key <key>', 'the event key')
    .addOption(
      new Option(
        '--limit <count>',
        'maximum number of events, counted from the newest (default: 100)',
      ).argParser(parseLimit),
    )
    .addHelpText('after', HELP)
    .action((options: HistoryOptions) =>
      runner.run(options, { needs: 'history' }, async ({ client, streams }, [pipeline]) =>
        written(streams.stdout, await answer(client, pipeline, await withFullKey(pipeline, options))),
      ),
    );
}

async function answer(history: HistoryClient, pipeline: Pipeline, options: HistoryOptions): Promise<string> {
  const { name } = pipeline;
  if (options.key === undefined) {
    const coverage = await history.coverage();
    return options.json === true ? json({ pipeline: name, ...coverage }) : coverageText(name, coverage);
  }
  const events = await history.ofKey(options.key, { limit: options.limit, describe: true });
  if (options.json === true) return json({ pipeline: name, ...events });
  const isPending = events.events.some(({ state }) => state === 'pending');
  return eventsText(name, events) + (await explainKeys(pipeline)([options.key], isPending || 'maybe'));
}

function eventsText(pipeline: string, { key, events, more }: KeyEvents): string {
  const hasGroups = events.some(({ group }) => group !== undefined);
  const rows = events.map(({ committedAt, id, state, position, type, group = '', row, wasDelivered }) => [
    committedAt,
    id,
    wasDelivered === true ? `${state} (delivered)` : state,
    position,
    row === undefined ? (type ?? '') : `(row ${row})`,
    ...(hasGroups ? [group] : []),
  ]);
  const list =
    rows.length === 0
      ? ''
      : table([
          ['COMMITTED AT', 'ID', 'STATE', 'POSITION', 'TYPE', ...(hasGroups ? ['GROUP'] : [])],
          ...rows,
        ]);
  const older = more ? '; raise --limit for older ones' : '';
  return `${list}${pipeline}: ${amount(events.length, 'event')} of key ${printable(shortKey(key))}${older}\n`;
}

function coverageText(pipeline: string, { retention, payloads, ranges }: HistoryCoverage): string {
  const rows = ranges.map(({ since, after, through }) => [since ?? 'the first start', after, through]);
  const list = rows.length === 0 ? '' : table([['SINCE', 'AFTER', 'THROUGH'], ...rows]);
  const kept = `kept for ${durationText(retention / 1_000)}, ${payloads ? 'with' : 'without'} payloads`;
  return `${list}${pipeline}: ${amount(ranges.length, 'range')} recorded, ${kept}\n`;
}
