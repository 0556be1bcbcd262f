import { types } from 'node:util';
import type { Pipeline } from '@strandline/pipeline';
import { importUserModule, reportLoaded } from '@strandline/delivery/modules';
import { CliError } from '../errors.js';
import type { Warn } from './find-config.js';
import { pipelinesOf } from './pipelines-of.js';
import { isYamlFile } from './yaml/file-name.js';
import { firstLineOf, isStrandlineError } from '../output/print-error.js';

/**
 * Returns the pipelines of a config file in TypeScript, JavaScript or YAML. Throws `CLI_CONFIG_FAILED`,
 * `CLI_CONFIG_INVALID`, and the errors of `definePipeline`, `postgres` and the other factories for invalid options.
 */
export async function loadConfig(file: string, warn?: Warn): Promise<readonly Pipeline[]> {
  reportLoaded(file);
  if (isYamlFile(file)) {
    const { loadYaml } = await import('./yaml/load-yaml.js');
    return loadYaml(file, warn);
  }
  return pipelinesOf(defaultOf(await importModule(file)), file);
}

async function importModule(file: string): Promise<unknown> {
  try {
    return await importUserModule(file);
  } catch (cause) {
    if (isStrandlineError(cause)) throw cause;
    throw new CliError(
      'CLI_CONFIG_FAILED',
      `${file} cannot be loaded: ${firstLineOf(cause)}`,
      remedyFor(cause),
      {
        cause,
      },
    );
  }
}

/** The default export of an ES module, or the whole `module.exports` of a CommonJS one. */
function defaultOf(module: unknown): unknown {
  if (typeof module !== 'object' || module === null) return module;
  const isModule = 'default' in module || '__esModule' in module || types.isModuleNamespaceObject(module);
  return isModule ? (module as { default?: unknown }).default : module;
}

function remedyFor(cause: unknown): string {
  const { code } = cause as { code?: unknown };
  // jiti names the place of a syntax error on the second line, and it may be in an imported file.
  const place =
    cause instanceof Error ? /^ParseError: .*\n\s*(\S.*:\d+:\d+)$/.exec(cause.message)?.[1] : undefined;
  if (place !== undefined) return `Correct the config or its import, at ${place}.`;
  return code === 'MODULE_NOT_FOUND' || code === 'ERR_MODULE_NOT_FOUND'
    ? 'Install what the config imports, or correct the import.'
    : 'Correct the config; --verbose prints the stack.';
}
