/** `env()` returns a plain string, so this map lets a remedy name the variable from which an option has its value. */
const values = new Map<string, string>();

export function rememberVariable(name: string, value: string): void {
  values.set(name, value);
}

/** Null unless exactly one of the variables that `env()` has read matches. */
export function variableWith(matches: (value: string) => boolean): string | null {
  const [first, second] = [...values].filter(([, value]) => matches(value));
  return second === undefined ? (first?.[0] ?? null) : null;
}
