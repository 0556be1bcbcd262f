import type { Command } from 'commander';

type Flags = Readonly<Record<string, unknown>>;

const always = (): boolean => true;
const isDryRun = ({ dryRun }: Flags): boolean => dryRun === true;

/** The commands that merely read, at least with some flags, and so cover every pipeline. Any other counts as a change, and so names its database before it acts. */
const MERELY_READS: Readonly<Record<string, (flags: Flags) => boolean>> = {
  health: always,
  init: isDryRun,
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
  verify: ({ repair, failover, accept, acceptChanged, acceptReformatted, acceptReused, acceptMoved }) =>
    (repair ?? failover ?? accept ?? acceptChanged ?? acceptReformatted ?? acceptReused ?? acceptMoved) ===
    undefined,
  migrate: ({ apply }) => apply === undefined,
  setup: ({ sql }) => sql === true,
  rebuild: isDryRun,
  replay: isDryRun,
  prune: isDryRun,
  erase: isDryRun,
  destroy: isDryRun,
};

export function changesSomething(command: Command): boolean {
  return MERELY_READS[pathOf(command).join(' ')]?.(command.opts()) !== true;
}

function pathOf(command: Command): string[] {
  return command.parent === null ? [] : [...pathOf(command.parent), command.name()];
}
