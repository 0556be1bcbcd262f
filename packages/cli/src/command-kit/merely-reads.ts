import type { Command } from 'commander';

type Flags = Readonly<Record<string, unknown>>;

const always = (): boolean => true;
const isDryRun = ({ dryRun }: Flags): boolean => dryRun === true;

/**
 * The commands that may load an env file by themselves: `run`, `doctor`, and those that merely read. An operator who has forgotten to
 * export production's URL must not change another environment instead, so any command that is not listed needs `--dotenv`.
 */
const MAY_LOAD: Readonly<Record<string, (flags: Flags) => boolean>> = {
  run: always,
  doctor: always,
  status: always,
  tail: always,
  history: always,
  'keys list': always,
  'dead-letters list': always,
  'dead-letters show': always,
  'dead-letters export': always,
  'bookmark list': always,
  'bookmark show': always,
  'offsets show': always,
  'offsets list': always,
  'offsets export': always,
  verify: ({ repair, failover, accept, acceptReformatted }) =>
    (repair ?? failover ?? accept ?? acceptReformatted) === undefined,
  migrate: ({ apply }) => apply === undefined,
  rebuild: isDryRun,
  replay: isDryRun,
  prune: isDryRun,
  erase: isDryRun,
  destroy: isDryRun,
};

export function mayLoadEnvFile(command: Command): boolean {
  return MAY_LOAD[pathOf(command).join(' ')]?.(command.opts()) ?? false;
}

function pathOf(command: Command): string[] {
  return command.parent === null ? [] : [...pathOf(command.parent), command.name()];
}
