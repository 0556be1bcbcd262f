import { commandText, PROGRAMS, type Program } from './command-text.js';
import { remedyOf, type Remedy, type RemedyCommand } from './remedy.js';

/** How the operator has called the command, and so how a printed command reaches the same config and environment. */
export interface Invocation {
  readonly program: Program;
  readonly config?: string | undefined;
  readonly dotenv?: string | undefined;
  /** Whether the config may define several pipelines. */
  readonly hasSeveral: boolean;
  /** Whether they all read one database. */
  readonly hasOneDatabase?: boolean;
}

/** The config creates the pipelines and their loggers, perhaps with another copy of this package, so no argument can reach them. */
const INVOCATION: unique symbol = Symbol.for('strandline.invocation');
const shared = globalThis as { [INVOCATION]?: Invocation | undefined };

/** An application that runs a pipeline itself does not say what else its config defines. */
const EMBEDDED: Invocation = { program: 'strandline', hasSeveral: true };

/** @param invocation undefined ends a command that shares its process */
export function setInvocation(invocation: Invocation | undefined): void {
  shared[INVOCATION] = invocation;
}

/** Records what a command learns as it goes. Does nothing outside a command. */
export function amendInvocation(changes: Partial<Invocation>): void {
  shared[INVOCATION] &&= { ...shared[INVOCATION], ...changes };
}

export function currentInvocation(): Invocation {
  return shared[INVOCATION] ?? EMBEDDED;
}

/**
 * A copy of a remedy, finding or problem whose commands have this invocation's flags, also in each of its texts. It can be applied
 * again, as to the report of a process on another machine: that one's `--config` and `--dotenv` are then replaced.
 *
 * @param pipeline the one at fault, if there is one
 */
export function pasteable<Holder extends { readonly commands?: readonly RemedyCommand[] }>(
  holder: Holder,
  pipeline: string | undefined,
  invocation: Invocation = currentInvocation(),
): Holder {
  const { commands = [] } = holder;
  if (commands.length === 0) return holder;
  const rewrite = (text: string): string =>
    commands.reduce((rest, { args }) => {
      const after = commandText(withFlags(args, pipeline, invocation), invocation.program);
      // A function, because a key may contain `$&`.
      return PROGRAMS.reduce((one, program) => one.replaceAll(commandText(args, program), () => after), rest);
    }, text);
  const texts = Object.entries(holder).flatMap(([name, value]: [string, unknown]): [string, string][] =>
    typeof value === 'string' ? [[name, rewrite(value)]] : [],
  );
  return {
    ...holder,
    ...Object.fromEntries(texts),
    commands: commands.map((one) => ({ ...one, args: withFlags(one.args, pipeline, invocation) })),
  };
}

/** For advice about another pipeline than the one at fault. Its commands name that one, so they never get this one's name. */
export function forPipeline(remedy: Remedy, pipeline: string): Remedy {
  return pasteable(remedyOf(remedy), pipeline, EMBEDDED);
}

/** Like `pasteable`, but in place, so that the error keeps its class. Anything without commands is left alone. */
export function makePasteable(error: unknown, pipeline: string | undefined): void {
  if (!(error instanceof Error)) return;
  const { message, stack, remedy, commands } = error as Error & { remedy?: unknown; commands?: unknown };
  if (typeof remedy !== 'string' || !Array.isArray(commands) || commands.length === 0) return;
  Object.assign(
    error,
    pasteable({ message, stack, remedy, commands: commands as RemedyCommand[] }, pipeline),
  );
}

function withFlags(
  args: readonly string[],
  pipeline: string | undefined,
  { config, dotenv, hasSeveral, hasOneDatabase }: Invocation,
): readonly string[] {
  // These load no config.
  if (args[0] === 'init' || args[0] === 'health') return args;
  // What follows `--` is no option, such as a key that begins with a hyphen.
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const options = args.slice(0, end);
  const own = options.filter((word, at) => !FLAGS.includes(word) && !FLAGS.includes(options[at - 1] ?? ''));
  const named = options.includes('--pipeline') ? options[options.indexOf('--pipeline') + 1] : undefined;
  // Except with --reset, a set-up discards nothing. It must not leave a new database's other pipelines without their starting lines.
  const isForAll = hasOneDatabase === true && own[0] === 'setup' && !own.includes('--reset');
  const flags = Object.entries({
    '--config': config,
    '--dotenv': dotenv,
    '--pipeline': named ?? (hasSeveral && !isForAll ? pipeline : undefined),
  }).flatMap(([flag, value]) => (value === undefined ? [] : [flag, value]));
  return [...own, ...flags, ...args.slice(end)];
}

const FLAGS: readonly string[] = ['--config', '--dotenv', '--pipeline'];
