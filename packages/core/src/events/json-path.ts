/** Member names and array indexes, from the outside in. Empty for the whole document. */
export type JsonPath = readonly (string | number)[];

const STEP = /\.([^.[\]"]+)|\[(\d{1,9})\]|\[("(?:[^"\\\p{Cc}]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*")\]/uy;

/** Parses `order.lines[0].id` or `["name.with.dots"]`, with or without a leading `$`. Null if the text is not a path. */
export function parseJsonPath(text: string): JsonPath | null {
  const steps = /^\$(?:$|[.[])/.test(text) ? text.slice(1) : text.startsWith('[') ? text : `.${text}`;
  const path: (string | number)[] = [];
  STEP.lastIndex = 0;
  while (STEP.lastIndex < steps.length) {
    const match = STEP.exec(steps);
    if (match === null) return null;
    const [, name, index, quoted] = match;
    path.push(name ?? (quoted === undefined ? Number(index) : (JSON.parse(quoted) as string)));
  }
  return path;
}

/** The inverse of `parseJsonPath`. Key mappings are stored in this form, so it must not change. */
export function formatJsonPath(path: JsonPath): string {
  const steps = path.map((step) =>
    typeof step === 'string' && /^[\p{L}\p{N}_-]+$/u.test(step) ? `.${step}` : `[${JSON.stringify(step)}]`,
  );
  return steps.join('').replace(/^\./, '') || '$';
}
