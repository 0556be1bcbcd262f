export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

/** Null when any of the numbers is unknown. */
export function sumOrNull(numbers: readonly (number | null | undefined)[]): number | null {
  return numbers.every((number) => typeof number === 'number') ? sum(numbers) : null;
}

export function sumFields<Field extends string>(
  records: readonly Readonly<Record<NoInfer<Field>, number>>[],
  fields: readonly Field[],
): Record<Field, number> {
  const sums = fields.map((field) => [field, sum(records.map((record) => record[field]))]);
  return Object.fromEntries(sums) as Record<Field, number>;
}
