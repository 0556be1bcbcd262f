/** Connects the modules that jiti runs to the modules that they import. */
import nodeModule, { createRequire, type SourceMapPayload } from 'node:module';
import { types } from 'node:util';
import { choose, CHOOSE, exportsByDefault } from './default-imports.js';

/** The fields of Babel's syntax tree that are used here. */
interface Node {
  readonly type: string;
  readonly loc?: Record<'start' | 'end', { readonly line: number; readonly column: number }> | null;
  readonly source?: Node | null;
  readonly callee?: Node;
  readonly arguments?: readonly Node[];
  readonly expression?: Node;
  readonly name?: string;
  value?: unknown;
}

interface Babel {
  readonly types: { traverseFast(root: Node, visit: (node: Node) => void): void };
}

const HELPERS = '@oxc-project/runtime/helpers/';
const INTEROP = 'strandline:interop';

/** For jiti's option of this name. */
export const virtualModules = {
  [INTEROP]: { withInterop, choose },
  // It throws outside a bundler, to keep a module out of browsers. Next.js does not even need it installed.
  'server-only': {},
  [`${HELPERS}decorateMetadata`]: { default: metadata },
};

/**
 * A Babel plugin that replaces the specifier of each import. jiti keeps every statement on its line, for stack traces, so
 * the plugin also gives compiled code the lines of its source.
 */
export function linking(resolve: (specifier: string) => string, payload: object | undefined): object {
  const map = payload && new nodeModule.SourceMap(payload as SourceMapPayload);
  const visit = (node: Node): void => {
    const isCall = node.callee?.type === 'Import' || node.callee?.name === 'require';
    const isEquals = node.type === 'TSExternalModuleReference';
    const literal = isCall ? node.arguments?.[0] : isEquals ? node.expression : node.source;
    if (literal?.type === 'StringLiteral') {
      const specifier = String(literal.value);
      const isHelper = specifier.startsWith(HELPERS) && !(specifier in virtualModules);
      literal.value = isHelper ? createRequire(import.meta.url).resolve(specifier) : resolve(specifier);
    }
    if (map === undefined || !node.loc) return;
    const entry = map.findEntry(node.loc.start.line - 1, node.loc.start.column);
    const at = { line: 'originalLine' in entry ? entry.originalLine + 1 : 1, column: 0 };
    Object.assign(node, { loc: { start: at, end: at } });
  };
  return (babel: Babel) => ({
    pre({ ast }: { readonly ast: Node }): void {
      babel.types.traverseFast(ast, visit);
    },
  });
}

/** Makes jiti's output import through `withInterop`, and gives it `choose`. That moves no line of a stack trace. */
export function importingWithInterop(code: string, isCommonJs: boolean): string {
  return code.replace(
    /^(\s*['"]use strict['"];)/,
    `$1jitiImport = require('${INTEROP}').withInterop(jitiImport, ${String(isCommonJs)}); var ${CHOOSE} = require('${INTEROP}').choose;`,
  );
}

type Exports = Readonly<Record<string | symbol, unknown>>;

/**
 * jiti loads libraries with `import()`, where a CommonJS build uses `require`. Node then finds only some of a library's names,
 * and none of lodash's, and it has a compiled `export default` one level too deep.
 */
function withInterop(load: (id: string) => Promise<Exports>, isCommonJs: boolean): typeof load {
  return async (id) => {
    const loaded = await load(id);
    if (!types.isModuleNamespaceObject(loaded) || Object(loaded['default']) !== loaded['default'])
      return loaded;
    const exported = loaded['default'] as Exports;
    const isWrapped = isCommonJs && exported['__esModule'] === true && 'default' in exported;
    return new Proxy(loaded, {
      get(_, name): unknown {
        // At each read, because a library can reassign its default export, and two can have the same one.
        if (name === 'default' && isWrapped) exportsByDefault.set(exported[name], exported);
        const isExported = name === 'default' ? isWrapped : name !== 'then' && !(name in loaded);
        return isExported ? exported[name] : loaded[name];
      },
    });
  };
}

/** A compiler of single files cannot see that an imported type is an enum. TypeScript records the type of its values. */
function metadata(key: string, type: unknown): unknown {
  const recorded = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(recorded);
    if (typeof value !== 'object' || value === null) return value;
    const members = Object.entries(value).filter(([name]) => Number.isNaN(Number(name)));
    const [kind, ...others] = new Set(members.map(([, member]) => typeof member));
    return others.length > 0 ? Object : kind === 'string' ? String : kind === 'number' ? Number : Object;
  };
  return (Reflect as { metadata?(key: string, value: unknown): unknown }).metadata?.(key, recorded(type));
}
