/**
 * Gives the default import of a compiled CommonJS library both of the meanings that the manual promises, of which jiti has only one. A
 * CommonJS build gets `exports.default`, and writes `new PQueue()`. Node gives it all of `exports`, so code for Node writes
 * `new PQueue.default()` or `PQueue.TimeoutError`.
 *
 * No single value can be both. A proxy is not the library's class, and cannot stand for a string. A property `default` on the class
 * would make `while (lib.default) lib = lib.default` endless. So each use decides: it gets `exports` if it reads a name that only
 * `exports` has.
 */

/** The members of Babel's paths that are used here. */
interface Path {
  readonly type: string;
  readonly key: string | number;
  readonly parentPath: Path;
  readonly node: { readonly name?: string; readonly computed?: boolean };
  readonly scope: { getBinding(name?: string): { readonly referencePaths: Path[] } | undefined };
  get(child: string): Path;
  replaceWithSourceString(source: string): void;
  toString(): string;
}

/** The `exports` of the libraries, by their default export. */
export const exportsByDefault = new Map<unknown, object>();
/** The name under which a module has `choose`. */
export const CHOOSE = '_strandlineChoose';

export function choose(value: unknown, name: PropertyKey): unknown {
  const exported = exportsByDefault.get(value);
  return exported && name in exported && !(name in Object(value)) ? exported : value;
}

/** A Babel plugin that turns `PQueue.default` into `choose(PQueue, 'default').default`. */
export function choosingDefaults(): object {
  const ImportDefaultSpecifier = (path: Path): void => {
    for (const use of path.scope.getBinding(path.get('local').node.name)?.referencePaths ?? []) {
      const name = nameReadFrom(use);
      if (name !== null) use.replaceWithSourceString(`${CHOOSE}(${use.toString()}, ${name})`);
    }
  };
  return { visitor: { ImportDefaultSpecifier } };
}

/** The source of the property's name, if the expression is the object of a read, and that name can be evaluated twice. */
function nameReadFrom({ key, parentPath: parent }: Path): string | null {
  if (/^TS(?:As|Satisfies|NonNull)Expression$/.test(parent.type)) return nameReadFrom(parent);
  if (key !== 'object' || !/^(?:Optional)?MemberExpression$/.test(parent.type)) return null;
  const name = parent
    .get('property')
    .toString()
    .replace(/ as .*/, '');
  if (parent.node.computed !== true) return `'${name}'`;
  return /^[\w$.'"]+$/.test(name) ? name : null;
}
