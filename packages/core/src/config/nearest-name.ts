import { distance } from 'fastest-levenshtein';

/** The share of a name's letters that may differ. It lets `retries` suggest `retry`. */
const MAX_DIFFERENCE = 0.45;

/** The name that was probably meant, or undefined if none is similar. Case, hyphens and underscores are ignored. */
export function nearestName(given: string, names: readonly string[]): string | undefined {
  const [best] = names
    .map((name) => ({ name, share: difference(lettersOf(given), lettersOf(name)) }))
    .filter(({ share }) => share <= MAX_DIFFERENCE)
    .toSorted((a, b) => a.share - b.share);
  return best?.name;
}

function lettersOf(name: string): string {
  return name.toLowerCase().replaceAll(/[-_]/g, '');
}

function difference(a: string, b: string): number {
  const [shorter, longer] = a.length < b.length ? [a, b] : [b, a];
  // Swapped letters are one mistake, but two edits.
  const edits = Math.min(distance(a, b), sorted(a) === sorted(b) ? 1 : Infinity);
  const isPart = shorter.length >= 3 && (longer.startsWith(shorter) || longer.endsWith(shorter));
  return Math.min(edits / longer.length, isPart ? MAX_DIFFERENCE : 1);
}

function sorted(text: string): string {
  return text.split('').toSorted().join('');
}
