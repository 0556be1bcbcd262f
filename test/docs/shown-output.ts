const squeezed = (text: string): string[] =>
  text
    .split('\n')
    .map((line) => line.replaceAll(/\s+/g, ' ').trim())
    .filter((line) => /\w/.test(line));

/**
 * The first line of a guide's `text` block that the output lacks. Lines must come in the guide's order, and other lines may lie between
 * them. `…` stands for any text. Spacing does not count, nor does a line without letters or digits, such as the rule of a psql table.
 */
export function missingLine(shown: string, output: string): string | undefined {
  const lines = squeezed(output);
  return squeezed(shown).find((line) => {
    const parts = line.split('…').map((part) => part.trim().replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
    const pattern = new RegExp(`^${parts.join('.*')}$`);
    const at = lines.findIndex((each) => pattern.test(each));
    lines.splice(0, at + 1);
    return at < 0;
  });
}
