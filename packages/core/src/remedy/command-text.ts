/** The ways to call the command from a shell. */
export const PROGRAMS = ['strandline', 'npx strandline', 'yarn strandline'] as const;
export type Program = (typeof PROGRAMS)[number];

export function shellWord(text: string): string {
  return /^[\w.,:@/+-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** A command as it stands in a message. */
export function commandText(args: readonly string[], program: Program = 'strandline'): string {
  return `\`${[program, ...args.map(shellWord)].join(' ')}\``;
}
