import type { DeadLetterState } from '@strandline/core';
import type { DeadLetterClient, DeadLetterQuery } from '@strandline/pipeline';
import { Option, type Command } from 'commander';
import { parseDuration } from '../../command-kit/options.js';
import type { CommandContext } from '../../command-kit/runner.js';
import type { ExplainKeys } from '../../inspect/explain-keys.js';

export type DeadLetterContext = CommandContext<DeadLetterClient> & {
  readonly explain: ExplainKeys;
  /** Those of the keys that an operator holds. */
  readonly heldAmong: (keys: readonly string[]) => Promise<readonly string[]>;
};

export interface FilterOptions {
  readonly key?: string;
  readonly group?: string;
  readonly type?: string;
  readonly error?: string;
  /** Milliseconds. */
  readonly olderThan?: number;
}

/** A state, or `unresolved` for the two that an operator can act on: waiting and skipped. */
export type StateOption = DeadLetterState | 'unresolved' | 'all';

export const UNRESOLVED: readonly DeadLetterState[] = ['waiting', 'skipped'];

export function withFilter(command: Command): Command {
  return command
    .option('-k, --key <key>', 'only this key')
    .option('--group <name>', 'only events of this group')
    .option('--type <type>', 'only this event type')
    .option('--error <text>', 'only errors whose name, code, message or causes contain this text')
    .addOption(
      new Option(
        '--older-than <time>',
        'only dead letters stored at least this long ago: 30s, 10m, 2h, 7d',
      ).argParser(parseDuration),
    );
}

export function withState(command: Command): Command {
  return command.addOption(
    new Option('--state <state>', 'only this state; unresolved means waiting or skipped')
      .choices(['unresolved', ...UNRESOLVED, 'handled', 'discarded', 'all'])
      .default('unresolved'),
  );
}

/** Builds a filter from the given options, omitting the others. */
export function filterOf({ key, group, type, error, olderThan }: FilterOptions): DeadLetterQuery {
  return {
    ...(key === undefined ? {} : { key }),
    ...(group === undefined ? {} : { group }),
    ...(type === undefined ? {} : { type }),
    ...(error === undefined ? {} : { error }),
    ...(olderThan === undefined ? {} : { olderThan }),
  };
}
