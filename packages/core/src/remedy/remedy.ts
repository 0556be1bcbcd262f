import { commandText } from './command-text.js';

/*
 * A remedy that names a command keeps the command as a list of arguments, and its text is made from that list:
 *
 *   advise`Run ${strandline('verify', '--repair')}, and start the pipeline.`
 *
 * The code that finds a fault does not know how the operator reaches the pipeline. `pasteable` adds those flags where the remedy is shown.
 * An error, a finding and a hazard have the fields of a `Remedy`, so to pass a remedy on, give the whole object and not its text.
 */

/** A command that a remedy names. */
export interface RemedyCommand {
  /** The arguments after `strandline`. They never include `--yes`. */
  readonly args: readonly string[];
  /** The answer to the remedy's question that this command is for, or null. The commands of one answer are run in their order. */
  readonly when: string | null;
  /** How many events will never be delivered if it is run. */
  readonly givesUp: number | 'unknown';
}

export interface Remedy {
  /** What the operator should do. A question and each of its answers have a line of their own. */
  readonly remedy: string;
  /** The commands in that text. */
  readonly commands?: readonly RemedyCommand[];
}

/** A plain text is a remedy that names no command. */
export type RemedyLike = string | Remedy;

/** The command with these arguments, as a part for `advise`. It needs `--pipeline` only to name another pipeline than the one at fault. */
export function strandline(...args: readonly string[]): Remedy {
  return { remedy: commandText(args), commands: [{ args, when: null, givesUp: 0 }] };
}

/** A template tag that joins texts, commands and other remedies. */
export function advise(texts: TemplateStringsArray, ...parts: readonly RemedyLike[]): Remedy {
  return joined(
    texts.flatMap((text, index) => [text, parts[index] ?? '']),
    '',
  );
}

/** Joins remedies, and leaves out the empty ones. */
export function joined(parts: readonly RemedyLike[], separator = ' '): Remedy {
  const remedies = parts.map(remedyOf).filter(({ remedy }) => remedy !== '');
  return remedyOf({
    remedy: remedies.map(({ remedy }) => remedy).join(separator),
    commands: remedies.flatMap(({ commands = [] }) => commands),
  });
}

/**
 * The remedy for a case in which only the operator knows what has happened.
 *
 * @param answers each completes "If …:", and comes with the steps for it. The answer that loses nothing comes first.
 */
export function question(text: string, ...answers: readonly (readonly [string, RemedyLike])[]): Remedy {
  const lines = answers.map(([when, steps]): Remedy => {
    const { remedy, commands = [] } = remedyOf(steps);
    return { remedy: `- If ${when}: ${remedy}`, commands: commands.map((one) => ({ ...one, when })) };
  });
  return joined([text, ...lines], '\n');
}

/**
 * Adds the sentence that says what the steps give up, and marks their last command.
 *
 * @param lost the number of events or, if that is unknown, the words for them, such as `the undelivered events`
 */
export function givingUp(steps: RemedyLike, lost: number | string): Remedy {
  const { remedy, commands = [] } = remedyOf(steps);
  if (lost === 0) return remedyOf(steps);
  const what = typeof lost === 'string' ? lost : `${String(lost)} undelivered event${lost === 1 ? '' : 's'}`;
  const givesUp = typeof lost === 'string' ? 'unknown' : lost;
  return remedyOf({
    remedy: `${remedy} This gives up ${what}.`,
    commands: commands.map((one, index) => (index === commands.length - 1 ? { ...one, givesUp } : one)),
  });
}

/** Only the fields of a remedy, to spread into a finding or a hazard. `commands` is absent if there are none. */
export function remedyOf(given: RemedyLike): Remedy {
  if (typeof given === 'string') return { remedy: given };
  const { remedy, commands = [] } = given;
  return commands.length === 0 ? { remedy } : { remedy, commands };
}

/** The fields of a log line that needs an action. A code that no error has needs a doc comment above it, for docs/reference/errors.md. */
export function warning(code: string, remedy: RemedyLike): Remedy & { readonly code: string } {
  return { code, ...remedyOf(remedy) };
}
