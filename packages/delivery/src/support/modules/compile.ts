import { createRequire } from 'node:module';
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

/**
 * Compiles JSX, decorators and class fields as the project's build does. Returns null for a module that jiti's own compiler
 * gets right, which saves loading a second one, and for a module with errors, which jiti then reports.
 */
export function compile(file: string, source: string, project: Project): Compiled | null {
  const { options, assignsFields } = project;
  const hasClass = /\.[cm]?tsx?$/.test(file) && /\bclass\b/.test(source);
  const isDecorated = hasClass && DECORATOR.test(source);
  if (!(file.endsWith('sx') || isDecorated || (hasClass && assignsFields))) return null;
  const { transformSync } = createRequire(import.meta.url)('oxc-transform') as typeof Oxc;
  const { code, map, errors, helpersUsed } = transformSync(file, source, {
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
    `The decorators in ${file} are called as experimentalDecorators, although tsconfig.json does not set that option. For standard decorators, install TypeScript 5 or 6, or install tsx and set NODE_OPTIONS='--import tsx'.`,
    { code: 'STRANDLINE_DECORATORS' },
  );
  return null;
}
