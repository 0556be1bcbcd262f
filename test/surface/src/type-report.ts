import type { Shape } from './shape.ts';

/** One line of the report, with the lines indented below it. */
interface Entry {
  readonly leaves: readonly string[];
  /** The path under which this entry's children are listed, if that is another one. */
  readonly see: string | undefined;
  readonly children: Map<string, Entry>;
}

/** Prints exports as an indented tree. A shape is listed once, at its shortest path; other uses refer to it with `->`. */
export function printTypes(exports: ReadonlyMap<string, Shape>): string[] {
  const homes = new Map<Shape, string>();
  const queue = sorted(exports);
  for (const [path, shape] of queue) {
    if (homes.has(shape)) continue;
    homes.set(shape, path);
    for (const [step, child] of sorted(shape.children)) queue.push([path + step, child()]);
  }
  const print = (indent: string, step: string, path: string, shape: Shape): string[] => {
    const line = indent + step + (shape.leaves.size > 0 ? `: ${[...shape.leaves].sort().join(' | ')}` : '');
    const home = homes.get(shape) ?? path;
    if (home !== path && !isSimple(shape)) return [`${line} -> ${home}`];
    return [
      line,
      ...sorted(shape.children).flatMap(([name, child]) => print(`${indent}  `, name, path + name, child())),
    ];
  };
  return sorted(exports).flatMap(([name, shape]) => print('', name, name, shape));
}

/**
 * The parts of a report that the exports no longer have. It follows the report's paths through the current types, because a
 * comparison of text would also fail when an addition changes the path at which a shared shape is listed.
 */
export function missingTypes(report: readonly string[], exports: ReadonlyMap<string, Shape>): string[] {
  const { roots, byPath } = parse(report);
  const missing: string[] = [];
  const compared = new Map<Entry, Set<Shape>>();
  const queue = [...roots].map(([path, entry]) => ({ path, entry, shape: exports.get(path) }));
  for (const { path, entry, shape } of queue) {
    if (shape === undefined) {
      missing.push(path);
      continue;
    }
    const home = byPath.get(entry.see ?? '') ?? entry;
    const seen = compared.get(home) ?? new Set();
    if (seen.has(shape)) continue;
    compared.set(home, seen.add(shape));
    missing.push(...home.leaves.filter((leaf) => !covers(shape, leaf)).map((leaf) => `${path}: ${leaf}`));
    for (const [step, child] of home.children)
      queue.push({ path: path + step, entry: child, shape: shape.children.get(step)?.() });
  }
  return missing;
}

function covers({ leaves }: Shape, leaf: string): boolean {
  // A function that returned nothing may start to return a value.
  if (leaves.has(leaf) || leaf === 'void' || leaf === 'never') return true;
  return leaf.startsWith('"') ? leaves.has('string') : /^-?\d/.test(leaf) && leaves.has('number');
}

function parse(report: readonly string[]): { roots: Map<string, Entry>; byPath: Map<string, Entry> } {
  const roots = new Map<string, Entry>();
  const byPath = new Map<string, Entry>();
  const ancestors: string[] = [];
  for (const line of report) {
    const [, indent = '', step = '', leaves, see] = /^( *)(.+?)(?:: (.+?))?(?: -> (.+))?$/.exec(line) ?? [];
    const entry: Entry = { leaves: leaves?.split(' | ') ?? [], see, children: new Map() };
    ancestors.length = indent.length / 2;
    (byPath.get(ancestors.join(''))?.children ?? roots).set(step, entry);
    ancestors.push(step);
    byPath.set(ancestors.join(''), entry);
  }
  return { roots, byPath };
}

function sorted<Value>(map: ReadonlyMap<string, Value>): [string, Value][] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Types such as `string[]` and `Promise<void>` are clearer repeated than referred to. */
function isSimple({ children }: Shape): boolean {
  return [...children].every(([step, child]) => !step.startsWith('.') && child().children.size === 0);
}
