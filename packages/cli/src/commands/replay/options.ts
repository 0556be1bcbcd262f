import { readFileSync } from 'node:fs';
import { decodeTextFile, readThrown } from '@strandline/core';
import type { LogTarget, ReplayOptions } from '@strandline/pipeline';
import { InvalidArgumentError } from 'commander';
import type { PipelineOptions } from '../../command-kit/options.js';
import { parseLogTarget } from '../../command-kit/log-target.js';
import { CliError } from '../../errors.js';

interface Argument<T> {
  readonly text: string;
  readonly target: T;
}

export interface ReplayCommandOptions extends PipelineOptions {
  readonly from: Argument<LogTarget | 'earliest'>;
  readonly to?: Argument<LogTarget | 'now'>;
  readonly key?: string;
  readonly keysChangedSince?: Argument<LogTarget>;
  readonly keysFile?: string;
  readonly type?: string;
  readonly handler?: string;
  readonly as?: string;
  readonly restart?: true;
  readonly dryRun?: true;
  readonly allowIncomplete?: true;
  readonly fromTable?: true;
  readonly yes?: true;
}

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

/** Empty lines are ignored. Spaces belong to the key. */
export function readKeys(file: string): string[] {
  try {
    return decodeTextFile(readFileSync(file))
      .split('\n')
      .filter((line) => line !== '');
  } catch (cause) {
    throw new CliError(
      'CLI_FILE',
      `Cannot read the keys in ${file} (${readThrown(cause).code ?? 'unknown error'}).`,
      'Name a text file that has one key on each line.',
      { cause },
    );
  }
}

/** Builds the replay options from the given flags, omitting the others. */
export function replayOptionsOf(options: ReplayCommandOptions): ReplayOptions {
  const { from, to, key, type, handler, as, restart, dryRun, allowIncomplete, fromTable } = options;
  return {
    from: from.target,
    ...(to === undefined ? {} : { to: to.target }),
    ...(key === undefined ? {} : { key }),
    ...(type === undefined ? {} : { type }),
    ...(handler === undefined ? {} : { handler }),
    ...(as === undefined ? {} : { as }),
    ...(restart === undefined ? {} : { restart }),
    ...(dryRun === undefined ? {} : { dryRun }),
    ...(allowIncomplete === undefined ? {} : { allowIncomplete }),
    ...(fromTable === undefined ? {} : { fromTable }),
  };
}

/** The shell command that resumes this replay. */
export function commandOf(options: ReplayCommandOptions): string {
  const { config, pipeline, from, to, key, type, handler, as, json, yes } = options;
  const values: readonly (readonly [string, string | undefined])[] = [
    ['--config', config],
    ['--pipeline', pipeline],
    ['--from', from.text],
    ['--to', to?.text],
    ['--key', key],
    ['--keys-changed-since', options.keysChangedSince?.text],
    ['--keys-file', options.keysFile],
    ['--type', type],
    ['--handler', handler],
    ['--as', as],
  ];
  const flags: readonly (readonly [string, true | undefined])[] = [
    ['--from-table', options.fromTable],
    ['--allow-incomplete', options.allowIncomplete],
    ['--json', json],
    ['--yes', yes],
  ];
  return [
    'strandline replay',
    ...values.flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${quoted(value)}`])),
    ...flags.flatMap(([name, is]) => (is === true ? [name] : [])),
  ].join(' ');
}

/** Quotes for a POSIX shell. A key can contain any character. */
function quoted(text: string): string {
  return /^[\w./:@,+-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
