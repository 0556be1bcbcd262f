/** The subjects of a template, as a pattern with wildcards. A type can be several tokens. */
export function patternOf(template: string): string {
  return template.replace(/[^.]*\$\{type\}.*/, '>').replaceAll(/[^.]*\$\{(key|partition)\}[^.]*/g, '*');
}

/** Whether some subject matches both patterns. */
export function overlaps(one: string, other: string): boolean {
  const [ones, others] = [one.split('.'), other.split('.')];
  for (const [index, token] of ones.entries()) {
    const theirs = others[index];
    if (theirs === undefined) return false;
    if (token === '>' || theirs === '>') return true;
    if (token !== theirs && token !== '*' && theirs !== '*') return false;
  }
  return ones.length === others.length;
}

/** Whether every subject of the second pattern matches the first. */
export function covers(wide: string, narrow: string): boolean {
  const tokens = narrow.split('.');
  const isAsWide = (token: string, index: number): boolean =>
    token === '>' || token === tokens[index] || (token === '*' && tokens[index] !== '>');
  return overlaps(wide, narrow) && wide.split('.').every(isAsWide);
}
