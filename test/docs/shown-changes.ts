/**
 * Applies a guide's `diff` block to the text of the file that its first line names.
 *
 * A line `…` separates the changes. The unmarked and the removed lines of each must stand in the file exactly once, so that a reader need
 * not guess the place. If the first change only adds lines, as for imports, they go to the top of the file.
 */
export function applyChanges(shown: string, text: string): string {
  const changes = shown.replace(/.*\n/, '').split('\n…\n');
  const lines = text.split('\n');
  for (const [index, change] of changes.entries()) {
    if (/^[^ +\n-]/m.test(change)) throw new Error(`A line begins with neither +, - nor a space:\n${change}`);
    const before = linesWithout('+', change);
    const at = index === 0 && before.length === 0 ? 0 : onlyPlaceOf(before, lines);
    lines.splice(at, before.length, ...linesWithout('-', change));
  }
  return lines.join('\n');
}

function linesWithout(mark: '+' | '-', change: string): string[] {
  return change
    .split('\n')
    .filter((line) => !line.startsWith(mark))
    .map((line) => line.slice(1));
}

function onlyPlaceOf(wanted: readonly string[], lines: readonly string[]): number {
  const places = [...lines.keys()].filter((at) => wanted.every((line, next) => lines[at + next] === line));
  const [place] = places;
  if (place !== undefined && places.length === 1) return place;
  throw new Error(
    `These lines fit ${String(places.length)} places:\n${wanted.join('\n')}\nThe file has:\n${lines.join('\n')}`,
  );
}
