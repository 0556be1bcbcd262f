import { stripVTControlCharacters } from 'node:util';

const LEFT_OUT = '… Ctrl-C prints the rest';

/**
 * Shortens the text of `status` to the terminal's height. Otherwise its first lines, which name the owner, would scroll away.
 *
 * It leaves out whole blocks, so that no remedy ends halfway. A block is a line and the deeper ones below it. The headings and the
 * problems get their rows first.
 */
export function fitted(text: string, rows: number, columns: number): string {
  const blocks = text
    .trimEnd()
    .split(/\n(?! {4})/)
    .map((block) => {
      const plain = stripVTControlCharacters(block);
      const heights = plain.split('\n').map((line) => Math.max(1, Math.ceil(line.length / columns)));
      return { block, height: heights.reduce((a, b) => a + b), isFirst: /^(?:\S| {2}! )/.test(plain) };
    });
  if (blocks.reduce((sum, { height }) => sum + height, 0) < rows) return text.trimEnd();
  // One row is for the note, and one for the cursor.
  let free = Math.max(1, rows - 2);
  const shown = new Set<(typeof blocks)[number]>();
  for (const one of blocks.toSorted((a, b) => Number(b.isFirst) - Number(a.isFirst))) {
    if (one.height > free) continue;
    free -= one.height;
    shown.add(one);
  }
  return [...blocks.filter((one) => shown.has(one)).map(({ block }) => block), LEFT_OUT].join('\n');
}
