/* jiti's own transform follows no tsconfig, and fails on a decorated field, as in an entity of TypeORM. */
import { createRequire } from 'node:module';
import type * as Oxc from 'oxc-transform';
import { PipelineError } from '../errors.js';
import { findTsconfig, readTsconfig, type Tsconfig } from './tsconfig.js';

const WITHOUT_TSCONFIG: Tsconfig['config'] = {
  compilerOptions: { experimentalDecorators: true, emitDecoratorMetadata: true },
};

/**
 * Compiles classes and JSX as the project's build does, into an ES module and its source map. Returns null for a module that has
 * neither, which no option concerns.
 *
 * @throws PipelineError `PIPELINE_CONFIG`
 */
export function compile(file: string, source: string): Oxc.TransformResult | null {
  if (!file.endsWith('sx') && !(/\.[cm]?ts$/.test(file) && /\bclass\b/.test(source))) return null;
  const tsconfig = findTsconfig(file);
  const { compilerOptions: options = {} } =
    tsconfig === undefined ? WITHOUT_TSCONFIG : readTsconfig(tsconfig).config;
  // Before ES2022, TypeScript assigns class fields in the constructor, and leaves out those without a value.
  const assignsFields = !(
    options.useDefineForClassFields ?? !/^es(3|5|6|201\d|202[01])$/i.test(options.target ?? '')
  );
  const result = loadOxc(file).transformSync(file, source, {
    sourcemap: true,
    assumptions: { setPublicClassFields: assignsFields },
    typescript: { removeClassFieldsWithoutInitializer: assignsFields },
    decorator: {
      lower: options.experimentalDecorators !== true,
      legacy: options.experimentalDecorators === true,
      emitDecoratorMetadata: options.emitDecoratorMetadata === true,
      strictNullChecks: (options.strictNullChecks ?? options.strict) === true,
    },
    jsx: {
      runtime: options.jsx === 'react' ? 'classic' : 'automatic',
      ...(options.jsxFactory && { pragma: options.jsxFactory }),
      ...(options.jsxFragmentFactory && { pragmaFrag: options.jsxFragmentFactory }),
      ...(options.jsxImportSource && { importSource: options.jsxImportSource }),
    },
  });
  // For a namespace that exports a variable, Oxc only warns, and writes wrong code.
  const error = result.errors.find(
    ({ severity, message }) => (severity as string) === 'Error' || message.includes('not supported'),
  );
  if (error === undefined) return result;
  const line = Buffer.from(source)
    .toString('utf8', 0, error.labels[0]?.start ?? 0)
    .split('\n').length;
  throw new PipelineError(
    'PIPELINE_CONFIG',
    `${file}:${String(line)} cannot be compiled: ${error.message}`,
    'Correct the module, or its tsconfig.json.',
  );
}

function loadOxc(file: string): typeof Oxc {
  try {
    return createRequire(import.meta.url)('oxc-transform') as typeof Oxc;
  } catch (cause) {
    throw new PipelineError(
      'PIPELINE_CONFIG',
      `The classes or JSX in ${file} cannot be compiled, because the optional binary of oxc-transform is missing.`,
      'Run npm install --include=optional on this platform.',
      { cause },
    );
  }
}
