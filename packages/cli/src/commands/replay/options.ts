import { currentInvocation } from '@strandline/core/remedy';
import { shellWord, type LogTarget, type Pipeline, type RebuildOptions } from '@strandline/pipeline';
import { InvalidArgumentError } from 'commander';
import { namedKeys, type KeyFlags } from '../../command-kit/keys.js';
import type { PipelineFlags } from '../../command-kit/options.js';
import { parseLogTarget, resolveLogTarget } from '../../command-kit/log-target.js';
import type { Streams } from '../../output/streams.js';

interface Argument<T> {
  readonly text: string;
  readonly target: T;
}

export interface RebuildCommandOptions extends PipelineFlags, KeyFlags {
  readonly keysChangedSince?: Argument<LogTarget>;
  readonly handler?: string;
  readonly as?: string;
  readonly restart?: true;
  readonly dryRun?: true;
  readonly allowIncomplete?: true;
  readonly acceptOrder?: true;
  readonly fromTable?: true;
  readonly yes?: true;
}

export interface ReplayCommandOptions extends RebuildCommandOptions {
  readonly from: Argument<LogTarget | 'earliest'>;
  readonly to?: Argument<LogTarget | 'now'>;
  readonly type?: string;
}

/** Only a replay has `from`. */
export type AnyCommandOptions = RebuildCommandOptions & Partial<ReplayCommandOptions>;

export function parseFrom(text: string): Argument<LogTarget | 'earliest'> {
  const target = parseLogTarget(text);
  if (target === 'now') throw new InvalidArgumentError('A replay must start before now.');
  return { text, target };
}

export function parseTo(text: string): Argument<LogTarget | 'now'> {
  const target = parseLogTarget(text);
  if (target === 'earliest') throw new InvalidArgumentError('A replay must end after earliest.');
  return { text, target };
}

export function parseSince(text: string): Argument<LogTarget> {
  const target = parseLogTarget(text);
  if (typeof target === 'string') throw new InvalidArgumentError('Use a bookmark, a time or a position.');
  return { text, target };
}

/** The options that a rebuild and a replay have in common, without those whose flag is absent. */
export async function selectionOf(
  pipeline: Pipeline,
  options: RebuildCommandOptions,
  streams: Streams,
): Promise<RebuildOptions> {
  const { handler, as, restart, allowIncomplete, fromTable, keysFile, keysChangedSince: since } = options;
  const named = await namedKeys(pipeline, options);
  const [key] = named?.length === 1 && keysFile === undefined ? named : [];
  const keys = key === undefined ? named : undefined;
  return {
    ...(key !== undefined && { key }),
    ...(handler !== undefined && { handler }),
    ...(as !== undefined && { as }),
    ...(restart && { restart }),
    ...(allowIncomplete && { allowIncomplete }),
    ...(options.acceptOrder && { acceptOrder: true }),
    ...(fromTable && { fromTable }),
    ...(keys && { keys }),
    ...(keysFile !== undefined && { keysFile }),
    ...(since && { keysChangedSince: await resolveLogTarget<never>(since.target, pipeline, streams) }),
  };
}

/** The shell command that resumes this replay. */
export function commandOf(options: AnyCommandOptions): string {
  const { config, pipeline, from, to, key, type, handler, as, json, yes } = options;
  const values: readonly (readonly [string, string | undefined])[] = [
    ['--config', config],
    ['--dotenv', options.dotenv],
    ['--pipeline', pipeline],
    ['--from', from?.text],
    ['--to', to?.text],
    ...[key ?? []].flat().map((one) => ['--key', one] as const),
    ['--keys-changed-since', options.keysChangedSince?.text],
    ['--keys-file', options.keysFile],
    ['--type', type],
    ['--handler', handler],
    ['--as', as],
  ];
  const flags: readonly (readonly [string, true | undefined])[] = [
    ['--from-table', options.fromTable],
    ['--allow-incomplete', options.allowIncomplete],
    ['--accept-order', options.acceptOrder],
    ['--json', json],
    ['--yes', yes],
  ];
  return [
    currentInvocation().program,
    from === undefined ? 'rebuild' : 'replay',
    ...values.flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${shellWord(value)}`])),
    ...flags.flatMap(([name, is]) => (is === true ? [name] : [])),
  ].join(' ');
}
