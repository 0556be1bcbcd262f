import type { Command } from 'commander';

/**
 * Commander keeps only the last value of a repeated flag, unless the flag's parser collects them in an array. A command
 * would then act on one of three keys and report success. So any other flag that gets two different values is a usage
 * error. This covers the subcommands too, including those added later.
 */
export function refuseDroppedValues(command: Command): Command {
  for (const option of command.options.filter(({ required, optional }) => required || optional)) {
    // Null stands for a flag that was given without its optional value.
    const values = new Set<string | null>();
    // Every spelling raises this event: -p a, -pa, --pipeline a and --pipeline=a. Commander has stored the value by then.
    command.on(`option:${option.name()}`, (value: string | null) => {
      if (values.add(value).size === 1 || Array.isArray(command.getOptionValue(option.attributeName())))
        return;
      // The values are not quoted, because a URL or a condition can hold a secret.
      command.error(
        `error: option '${option.flags}' takes one value in this command, and was given several. Give it once, or run the command for each value.`,
      );
    });
  }
  return command.hook('preSubcommand', (_, subcommand) => void refuseDroppedValues(subcommand));
}
