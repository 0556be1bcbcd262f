const THOUSAND = 1_000;
const THREE_DIGITS = Array.from({ length: THOUSAND }, (_, index) => String(index).padStart(3, '0'));

/**
 * `String(value)`, for numbers that differ with each event. V8 caches the text of every number that it converts, and
 * allocates it in the old generation for that purpose, so the heap would grow with each id until a full collection.
 */
export function integerText(value: number): string {
  if (value <= -THOUSAND) return `-${integerText(-value)}`;
  if (value < THOUSAND || !Number.isSafeInteger(value)) return String(value);
  const low = value % THOUSAND;
  return integerText((value - low) / THOUSAND) + (THREE_DIGITS[low] ?? '');
}
