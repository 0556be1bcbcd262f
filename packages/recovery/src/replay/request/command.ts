import { strandline, type Remedy } from '@strandline/core';
import type { LogTarget, ReplayRequest } from './options.js';

/** The most keys that a command names. For more it asks for a file. */
export const NAMED_KEYS = 100;

/** The options of a replay or rebuild, as the command line writes them. */
export interface CommandLine extends Pick<ReplayRequest, 'mode' | 'name' | 'handlerName' | 'keysFile'> {
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  readonly keys?: readonly string[] | undefined;
  readonly since?: string | undefined;
  readonly type?: string | undefined;
  readonly fromTable?: boolean | undefined;
  readonly allowIncomplete?: boolean | undefined;
  readonly acceptOrder?: boolean | undefined;
  readonly restart?: boolean | undefined;
}

export function pointText(target: LogTarget | 'earliest' | 'now'): string {
  if (typeof target === 'string') return target;
  if ('bookmark' in target) return target.bookmark;
  return 'time' in target ? (target.typed ?? target.time) : target.position;
}

export function commandLineOf(request: ReplayRequest): CommandLine {
  const { mode, name, handlerName, from, to, filter, keys, keysFile, fromTable, allowIncomplete } = request;
  const selection =
    keys === undefined || keys === 'stored'
      ? { keys: filter.key === undefined ? undefined : [filter.key] }
      : 'since' in keys
        ? { since: pointText(keys.since) }
        : { keys, keysFile };
  const range = { from: pointText(from), to: pointText(to), type: filter.type, fromTable };
  return {
    mode,
    name,
    handlerName,
    allowIncomplete,
    acceptOrder: request.acceptOrder,
    ...range,
    ...selection,
  };
}

/** The command with these options. A rebuild has no range, so it takes only the others. */
export function replayCommand(line: CommandLine, pipeline: string): Remedy {
  const { mode, name, handlerName, keys = [], to } = line;
  const range = [
    ...flag('--from', line.from),
    ...flag('--to', to === 'now' ? undefined : to),
    ...flag('--type', line.type),
    ...(line.fromTable === true ? ['--from-table'] : []),
  ];
  const file = line.keysFile ?? (keys.length > NAMED_KEYS ? 'FILE' : undefined);
  return strandline(
    mode,
    ...(mode === 'replay' ? range : []),
    ...(file === undefined ? keys.flatMap((key) => flag('--key', key)) : flag('--keys-file', file)),
    ...flag('--keys-changed-since', line.since),
    ...flag('--handler', handlerName === '' ? undefined : handlerName),
    ...flag('--as', name === `${pipeline}-replay` ? undefined : name),
    ...(line.allowIncomplete === true ? ['--allow-incomplete'] : []),
    ...(line.acceptOrder === true ? ['--accept-order'] : []),
    ...(line.restart === true ? ['--restart'] : []),
  );
}

/** A value such as --version must not be taken for an option. */
function flag(name: string, value: string | undefined): string[] {
  if (value === undefined) return [];
  return value.startsWith('-') ? [`${name}=${value}`] : [name, value];
}
