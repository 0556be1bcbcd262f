/**
 * Gives the default import of a compiled CommonJS library both of its meanings. A CommonJS build gets `exports.default`, and writes
 * `new PQueue()`. Node gives it all of `exports`, so code for Node writes `new PQueue.default()` or `PQueue.TimeoutError`.
 *
 * No single value can be both. A proxy is not the library's class, and cannot stand for a string. A property `default` on the class
 * would make `while (lib.default) lib = lib.default` endless. So each use decides: it gets `exports` if it reads a name that only
 * `exports` has.
 */

/** The members of Babel's paths that are used here. */
interface Path {
  readonly type: string;
  readonly key: string | number;
  readonly listKey?: string;
  readonly parentPath: Path;
  readonly node: { readonly name?: string; readonly value?: unknown; readonly computed?: boolean };
  readonly scope: {
    getBinding(name: string): { readonly path: Path; readonly referencePaths: Path[] } | undefined;
  };
  get(list: 'properties' | 'params'): Path[];
  get(child: string): Path;
  traverse(visitor: Record<string, (path: Path) => void>): void;
  replaceWith(node: object): void;
}

/** A read of a property: the node of its name, and the expressions that have its value. */
interface Read {
  readonly name: { readonly type?: string; readonly value?: unknown };
  readonly uses: readonly Path[];
}

export const CHOOSER = 'strandline:default-import';
const CHOOSE = '_strandlineImport';
const TRANSPARENT = /^(?:TS(?:As|Satisfies|NonNull)Expression|TSTypeAssertion|AwaitExpression)$/;

/** The `exports` of the libraries, by their default export. */
export const exportsByDefault = new Map<unknown, object>();

export function choose(value: unknown, ...names: readonly PropertyKey[]): unknown {
  const exported = exportsByDefault.get(value);
  return exported && names.some((name) => name in exported && !(name in Object(value))) ? exported : value;
}

/** A Babel plugin that turns `PQueue.default` into `choose(PQueue, 'default').default`. */
export function choosingDefaults(babel: { readonly types: { cloneNode(node: object): object } }): object {
  const Program = (program: Path): void => {
    const uses = defaultImportsIn(program).map((use) => [use, readsOf(use)] as const);
    for (const [use, reads] of uses.filter(([, { length }]) => length > 0))
      use.replaceWith({
        type: 'CallExpression',
        callee: { type: 'Identifier', name: CHOOSE },
        arguments: [use.node, ...reads.map(({ name }) => babel.types.cloneNode(name))],
      });
  };
  return { visitor: { Program } };
}

/** Declares the function that the plugin calls. At the end, it moves no line of a stack trace. */
export function withChooser(code: string): string {
  if (!code.includes(CHOOSE)) return code;
  return `${code}\nfunction ${CHOOSE}(...args) { return (${CHOOSE} = require('${CHOOSER}'))(...args); }`;
}

/** The expressions whose value may be a default import. */
function defaultImportsIn(program: Path): Path[] {
  const found: Path[] = [];
  const defaultsOf = (module: Path): Read[] => readsOf(module).filter(({ name }) => name.value === 'default');
  const addNamespace = (module: Path): void =>
    void found.push(...defaultsOf(module).flatMap(({ uses }) => uses));
  program.traverse({
    ImportDefaultSpecifier: (path) => void found.push(...usesOf(path.get('local'))),
    ImportSpecifier(path) {
      // One of the user's modules may export the library under a name.
      const isDefault = path.get('imported').node.name === 'default';
      found.push(...usesOf(path.get('local')).filter((use) => isDefault || defaultsOf(use).length > 0));
    },
    ImportNamespaceSpecifier(path) {
      usesOf(path.get('local')).forEach(addNamespace);
    },
    Import(path) {
      addNamespace(path.parentPath);
    },
  });
  // A call around a part of `a?.default.b` would end its short circuit.
  return [...new Set(found)].filter(({ type }) => type === 'Identifier' || type === 'MemberExpression');
}

/** The reads of an expression's properties, also through the variables and functions of its file. */
function readsOf(value: Path, followed = new Set<object>()): Read[] {
  const parent = value.parentPath;
  if (TRANSPARENT.test(parent.type)) return readsOf(parent, followed);
  if (value.key === 'object' && /^(?:Optional)?MemberExpression$/.test(parent.type)) {
    const key = parent.get('property');
    // In `handlers[event.type]`, the name can be evaluated twice, but only at this place.
    if (parent.node.computed === true && followed.size === 0 && isPlain(key))
      return [{ name: key.node, uses: [] }];
    return readOf(key, [parent]);
  }
  const target = targetOf(value);
  if (target === undefined || followed.has(target.node)) return [];
  followed.add(target.node);
  if (target.type !== 'ObjectPattern') return usesOf(target).flatMap((use) => readsOf(use, followed));
  return target
    .get('properties')
    .filter(({ type }) => type === 'ObjectProperty')
    .flatMap((property) => readOf(property.get('key'), usesOf(property.get('value'))));
}

function readOf(key: Path, uses: readonly Path[]): Read[] {
  const value = key.node.value ?? (key.parentPath.node.computed === true ? undefined : key.node.name);
  return typeof value === 'string' ? [{ name: { type: 'StringLiteral', value }, uses }] : [];
}

/** The variable, pattern or parameter that receives an expression's value. */
function targetOf({ key, listKey, parentPath: parent, scope }: Path): Path | undefined {
  if (parent.type === 'VariableDeclarator') return parent.get('id');
  if (parent.type === 'AssignmentExpression' && key === 'right') return parent.get('left');
  if (listKey !== 'arguments') return undefined;
  const declared = scope.getBinding(parent.get('callee').node.name ?? '')?.path;
  const callee = declared?.type === 'VariableDeclarator' ? declared.get('init') : declared;
  return callee?.node && callee.type.includes('Function') ? callee.get('params')[Number(key)] : undefined;
}

function usesOf({ node, scope }: Path): Path[] {
  return scope.getBinding(node.name ?? '')?.referencePaths.filter(({ type }) => type === 'Identifier') ?? [];
}

/** Whether an expression is a variable, or a chain of its properties. */
function isPlain(path: Path): boolean {
  if (path.type.startsWith('TS')) return isPlain(path.get('expression'));
  if (path.type !== 'MemberExpression') return path.type === 'Identifier';
  return path.node.computed !== true && isPlain(path.get('object'));
}
