import path from 'node:path';
import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { parseEnvFile } from '../config/dotenv.js';
import { firstLineOf } from '../output/print-error.js';
import type { Configured } from './configured.js';
import { DEFAULT_ENV_FILE, ROLE_VARIABLE, type InitOptions } from './options.js';
import { textOf } from './variables.js';

/** A config that `init` keeps, and whose names it therefore sets up. */
export interface ExistingConfig extends AsyncDisposable {
  /** Their connections may be the administrator's. */
  readonly pipelines: readonly Configured[];
  /** The flags, with the first pipeline's name and tables where none are given. */
  readonly options: InitOptions;
  readonly notes: readonly string[];
}

/** Has no pipelines if there is no config, if it is to be overwritten, or if `--name` asks for a pipeline that it lacks. */
export async function readExistingConfig(
  file: string,
  { url }: ConnectionTarget,
  options: InitOptions,
  isKept: boolean,
): Promise<ExistingConfig> {
  const none = { pipelines: [], options, notes: [], [Symbol.asyncDispose]: () => Promise.resolve() };
  const text = textOf(path.resolve(file));
  if (text === '' || !isKept) return none;
  const [{ loadConfig }, { configuredOf }] = await Promise.all([
    import('../config/load-config.js'),
    import('./configured.js'),
  ]);
  const variables = new Map([
    // Nothing connects to these. They only have to be valid.
    ['REDIS_URL', options.redis ?? 'redis://unused.invalid'],
    [ROLE_VARIABLE, url],
    ['DATABASE_URL', url],
    ...parseEnvFile(textOf(path.resolve(options.variables ?? DEFAULT_ENV_FILE))).variables,
  ]);
  try {
    const loaded = await withVariables(variables, () => loadConfig(path.resolve(file)));
    const pipelines = loaded
      .filter(({ name }) => name === (options.name ?? name))
      .flatMap((pipeline) => configuredOf(pipeline) ?? []);
    const [first] = pipelines;
    return {
      ...none,
      pipelines,
      options: { ...(first && { name: first.options.name, table: first.settings.tables }), ...options },
      [Symbol.asyncDispose]: async () => void (await Promise.all(loaded.map((pipeline) => pipeline.stop()))),
    };
  } catch (error) {
    // Scripts run init where the application's variables and modules are missing, and that must keep working.
    const name = /^ {0,2}name: ['"]?([a-z0-9][\w-]*)['"]?,?$/m.exec(text)?.[1];
    const note = `${file} cannot be loaded here, so this set-up may not fit it. Run strandline setup where it loads. (${firstLineOf(error)})`;
    return { ...none, options: { ...(name !== undefined && { name }), ...options }, notes: [note] };
  }
}

/** Sets those that are missing. Afterwards the environment is as it was, also if the config has loaded a file into it. */
async function withVariables<T>(variables: ReadonlyMap<string, string>, work: () => Promise<T>): Promise<T> {
  const before = new Set(Object.keys(process.env));
  for (const [name, value] of variables) process.env[name] ??= value;
  try {
    return await work();
  } finally {
    for (const name of Object.keys(process.env))
      if (!before.has(name)) Reflect.deleteProperty(process.env, name);
  }
}
