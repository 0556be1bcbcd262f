import { createRequire } from 'node:module';
import { printable } from '@strandline/core/remedy';
import type * as Oxc from 'oxc-transform';
import type { Project } from './project.js';
import { resolvedFrom } from './tsconfig.js';

/** An ES module in plain JavaScript. */
export interface Compiled {
  readonly code: string;
  /** Its source map. */
  readonly map: object;
}

/** The part of the API of TypeScript 5 and 6 that is used here. TypeScript 7 has none. */
interface TypeScript {
  transpileModule?(source: string, options: object): { outputText: string; sourceMapText: string };
}

/** It also matches in a string, which only costs time. A comment's tag follows an asterisk. */
const DECORATOR = /(?:^|[^*\s\w'"`/])[ \t]*@[\p{L}_$(]|\b(?:export|default)\s+@/mu;

/** Null if it cannot be loaded. */
let oxc: typeof Oxc | null | undefined;

/**
 * Compiles JSX, decorators and class fields as the project's build does. Returns null for a module that jiti's own compiler
 * gets right, which saves loading a second one, and for a module with errors, which jiti then reports. Without Oxc, jiti compiles
 * every module.
 */
export function compile(file: string, source: string, project: Project): Compiled | null {
  const { options, assignsFields } = project;
  const hasClass = /\.[cm]?tsx?$/.test(file) && /\bclass\b/.test(source);
  const isDecorated = hasClass && DECORATOR.test(source);
  if (!(file.endsWith('sx') || isDecorated || (hasClass && assignsFields))) return null;
  if (oxc === undefined) oxc = loadOxc(file);
  if (oxc === null) return null;
  const { code, map, errors, helpersUsed } = oxc.transformSync(file, source, {
    sourcemap: true,
    assumptions: { setPublicClassFields: assignsFields },
    typescript: { removeClassFieldsWithoutInitializer: assignsFields },
    decorator: {
      legacy: true,
      emitDecoratorMetadata:
        options.emitDecoratorMetadata === true || options.experimentalDecorators !== true,
      strictNullChecks: (options.strictNullChecks ?? options.strict) === true,
    },
    jsx: {
      runtime: options.jsx === 'react' ? 'classic' : 'automatic',
      ...(options.jsxFactory && { pragma: options.jsxFactory }),
      ...(options.jsxFragmentFactory && { pragmaFrag: options.jsxFragmentFactory }),
      ...(options.jsxImportSource && { importSource: options.jsxImportSource }),
    },
  });
  if (map === undefined || errors.some(({ severity }) => (severity as string) === 'Error')) return null;
  // A parameter cannot have a standard decorator.
  const isStandard =
    options.experimentalDecorators !== true && 'decorate' in helpersUsed && !('decorateParam' in helpersUsed);
  return (isStandard ? withStandardDecorators(file, source, project) : null) ?? { code, map };
}

/** Its binary is an optional package, which is missing after `npm ci --omit=optional`, or in a `node_modules` of another platform. */
function loadOxc(file: string): typeof Oxc | null {
  try {
    return createRequire(import.meta.url)('oxc-transform') as typeof Oxc;
  } catch {
    process.emitWarning(
      `The binary of oxc-transform cannot be loaded, so the classes in ${printable(file)} and other modules do not follow tsconfig.json. A field without a value is set to undefined, decorators are called as experimentalDecorators, and decorated fields and JSX do not work. Run npm install --include=optional on this platform.`,
      { code: 'STRANDLINE_COMPILER' },
    );
    return null;
  }
}

/** Oxc has only the legacy kind, so this takes the project's own TypeScript. */
function withStandardDecorators(
  file: string,
  source: string,
  { options, assignsFields }: Project,
): Compiled | null {
  const compiler = resolvedFrom(file, 'typescript');
  const typescript = compiler === undefined ? {} : (createRequire(file)(compiler) as TypeScript);
  const { jsxFactory, jsxFragmentFactory, jsxImportSource } = options;
  const output = typescript.transpileModule?.(source, {
    fileName: file.replace(/\.cts$/, '.ts'),
    compilerOptions: {
      ...{ target: 'es2022', module: 'esnext', sourceMap: true, useDefineForClassFields: !assignsFields },
      ...{
        jsx: options.jsx === 'react' ? 'react' : 'react-jsx',
        jsxFactory,
        jsxFragmentFactory,
        jsxImportSource,
      },
    },
  });
  if (output !== undefined)
    return { code: output.outputText, map: JSON.parse(output.sourceMapText) as object };
  process.emitWarning(
    `The decorators in ${printable(file)} are called as experimentalDecorators, although tsconfig.json does not set that option. For standard decorators, install TypeScript 5 or 6, or install tsx and set NODE_OPTIONS='--import tsx'.`,
    { code: 'STRANDLINE_DECORATORS' },
  );
  return null;
}
