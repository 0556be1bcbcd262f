import type { Command, Option } from 'commander';
import type { Streams } from '../output/streams.js';

/** Null stands for a flag that was given without its optional value. */
type Value = string | null;

/** The placeholders of flags whose value can hold a secret anywhere, as the path of a webhook's URL does. */
const PRIVATE_FLAG = /[<[].*(url|address|text|condition|secret|token|password)/;
/** A URL or connection string that was given to some other flag, or a character that would control the terminal. */
const PRIVATE_VALUE = /:\/\/|:.*@|[=\p{C}]/u;

/**
 * Commander keeps only the last value of a repeated flag, unless the flag's parser collects them in an array. Scripts rely on that
 * to override a value, so this only warns, before the action runs. It covers the subcommands too, including those added later.
 */
export function warnOfIgnoredValues(command: Command, streams: Pick<Streams, 'stderr'>): Command {
  const given = new Map<Option, Value[]>();
  for (const option of command.options.filter(({ required, optional }) => required || optional)) {
    const values: Value[] = [];
    given.set(option, values);
    // Every spelling raises this event: -p a, -pa, --pipeline a and --pipeline=a.
    command.on(`option:${option.name()}`, (value: Value) => values.push(value));
  }
  return command
    .hook('preSubcommand', (_, subcommand) => void warnOfIgnoredValues(subcommand, streams))
    .hook('preAction', () => {
      for (const [option, values] of given)
        if (!Array.isArray(command.getOptionValue(option.attributeName())))
          for (const warning of warningsOf(option, values)) streams.stderr.write(warning);
    });
}

function warningsOf(option: Option, values: readonly Value[]): string[] {
  const labels = values.map((value, index) => {
    if (value === null) return 'its default';
    const isPrivate = PRIVATE_FLAG.test(option.flags) || PRIVATE_VALUE.test(value);
    return isPrivate ? `value ${String(index + 1)} (not shown)` : JSON.stringify(value);
  });
  return labels
    .filter((_, index) => values[index] !== values.at(-1))
    .map(
      (label) =>
        `strandline: warning: --${option.name()} takes one value in this command, so ${label} is ignored and ${labels.at(-1) ?? ''} is used.\n`,
    );
}
