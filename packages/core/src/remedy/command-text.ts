/** The ways to call the command from a shell. */
export const PROGRAMS = ['strandline', 'npx strandline', 'yarn strandline'] as const;
export type Program = (typeof PROGRAMS)[number];

/** What a terminal would act on, or a clipboard lose, and the quote. Line feeds come with the next character. */
const UNQUOTABLE = /\n+[^\n]?|[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]|'/gu;

/** Quotes a word for a POSIX shell, if necessary. The result is one printable line, so no output escapes it again. */
export function shellWord(text: string): string {
  return /^[\w.,:@/+-]+$/.test(text)
    ? text
    : `'${text.replaceAll(UNQUOTABLE, (part) => `'${outsideQuotes(part)}'`)}'`;
}

/** `$'…'` is not in every shell, so `printf` supplies the characters. */
function outsideQuotes(part: string): string {
  if (part === "'") return "\\'";
  // A command substitution drops the line feeds at its end. IFS is a space, a tab and a line feed.
  if (part.endsWith('\n')) return '"${IFS#??}"'.repeat(part.length);
  const bytes = [...new TextEncoder().encode(part)].map((byte) => `\\${byte.toString(8)}`);
  return `"$(printf '${bytes.join('')}')"`;
}

/** A command as it stands in a message. */
export function commandText(args: readonly string[], program: Program = 'strandline'): string {
  return `\`${[program, ...args.map(shellWord)].join(' ')}\``;
}
