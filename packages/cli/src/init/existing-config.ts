import { pasteable, strandline } from '@strandline/core';
import path from 'node:path';
import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { parseEnvFile } from '../config/dotenv.js';
import { factsOf, type PipelineFacts } from './configured.js';
import { generatedPipeline, isGenerated } from './generated-pipeline.js';
import { DEFAULT_ENV_FILE, ROLE_VARIABLE, type InitOptions } from './options.js';
import { readInChild, type Reading } from './read-in-child.js';
import { textOf } from './variables.js';
import { standInUrl, withoutAdmin } from './without-admin.js';

/** A config that `init` keeps, and whose names it therefore sets up. */
export interface ExistingConfig {
  readonly pipelines: readonly PipelineFacts[];
  /** The flags, with the first pipeline's name and tables where none are given. */
  readonly options: InitOptions;
  /** The values of `--table` that the user has given. */
  readonly givenTables: readonly string[];
  readonly notes: readonly string[];
}

/** Has no pipelines if there is no config, if it is to be overwritten, or if `--name` asks for a pipeline that it lacks. */
export async function readExistingConfig(
  file: string,
  admin: ConnectionTarget,
  options: InitOptions,
  isKept: boolean,
): Promise<ExistingConfig> {
  const none = { pipelines: [], options, givenTables: options.table ?? [], notes: [] };
  const text = textOf(path.resolve(file));
  if (text === '' || !isKept) return none;
  // These only have to be valid.
  const standIns = {
    REDIS_URL: options.redis ?? 'redis://unused.invalid',
    [ROLE_VARIABLE]: standInUrl(admin),
    DATABASE_URL: standInUrl(admin),
  };
  const saved = parseEnvFile(textOf(path.resolve(options.variables ?? DEFAULT_ENV_FILE))).variables;
  const variables = { ...standIns, ...Object.fromEntries(saved), ...process.env };
  const reading =
    (await readGenerated(text, standIns)) ??
    (await readInChild(path.resolve(file), withoutAdmin(variables, admin)));
  if ('problem' in reading) {
    // Scripts run init where the application's variables and modules are missing, and that must keep working.
    const name = /^ {0,2}name: ['"]?([a-z0-9][\w-]*)['"]?,?$/m.exec(text)?.[1];
    const note =
      `${file} cannot be loaded here, where it gets no administrator's login. This set-up therefore follows the flags alone and may not fit it, ` +
      `and records nothing for a first start. Run ${pasteable(strandline('setup'), undefined).remedy} where it loads. (${reading.problem})`;
    return { ...none, options: { ...(name !== undefined && { name }), ...options }, notes: [note] };
  }
  const pipelines = reading.pipelines.filter(({ name }) => name === (options.name ?? name));
  const [first] = pipelines;
  return {
    ...none,
    pipelines,
    options: { ...(first && { name: first.name, table: first.settings.tables }), ...options },
  };
}

/** A generated config needs neither a process of its own nor its handler's variables. Null for any other, and for an invalid one. */
async function readGenerated(
  text: string,
  variables: Readonly<Record<string, string>>,
): Promise<Reading | null> {
  if (!isGenerated(text)) return null;
  const withoutHandler = text
    .replace(/^ {2}handle: .*\),$/m, '  handle() {},')
    .replace(/^handle:(?:\n .*)+/m, 'handle: { webhook: { url: "http://unused.invalid", secret: null } }');
  await using pipeline = await generatedPipeline(withoutHandler, new Map(Object.entries(variables))).catch(
    () => null,
  );
  const facts = pipeline && factsOf(pipeline);
  return facts && { pipelines: [facts] };
}
