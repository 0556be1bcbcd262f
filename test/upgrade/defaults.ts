// The generator runs these with a release, and the tests with the working tree.
import { schemaOf } from '@strandline/core';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Pipeline } from 'strandline';
import type { loadConfig } from '../../packages/cli/src/config/load-config.js';
import type { withDefaults } from '../../packages/delivery/src/config/defaults.js';
import type { parseOptions } from '../../packages/delivery/src/config/schema.js';
import type { internalsOf } from '../../packages/pipeline/src/api/internals.js';
import type { Library } from './database.js';
import type { DefaultsFixture } from './fixtures.js';

/** Of a release, or of the working tree. */
export interface DefaultsParts {
  readonly library: Library;
  readonly loadConfig: typeof loadConfig;
  readonly internalsOf: typeof internalsOf;
  readonly parseOptions: typeof parseOptions;
  readonly withDefaults: typeof withDefaults;
}

/** The pipelines of a YAML file with these lines. Loading it connects to nothing. */
export async function loadYaml(
  load: typeof loadConfig,
  lines: readonly string[],
): Promise<readonly Pipeline[]> {
  const directory = mkdtempSync(path.join(tmpdir(), 'strandline-golden-'));
  try {
    const file = path.join(directory, 'strandline.yaml');
    writeFileSync(file, lines.join('\n'));
    return await load(file);
  } finally {
    rmSync(directory, { recursive: true });
  }
}

/** By name, the options with which the pipelines of this YAML file and some that are defined in code end up, once `'0.6'` is removed. */
export async function optionsWithDefaults(
  parts: DefaultsParts,
  { yaml, sets = ['0.6'] }: Pick<DefaultsFixture, 'yaml' | 'sets'>,
): Promise<Record<string, unknown>> {
  const inCode = sets.flatMap((set) => definedInCode(parts.library, set));
  const pipelines = [
    ...inCode,
    ...(await loadYaml(
      parts.loadConfig,
      yaml.filter((line) => !/defaults: '?0\.6/.test(line)),
    )),
  ];
  const entries = pipelines.map((pipeline): [string, unknown] => {
    const given = parts.internalsOf(pipeline)?.options;
    if (given === undefined) throw new Error(`${pipeline.name} does not tell its options.`);
    const options = parts.withDefaults(given);
    const { deadLetters: store } = options;
    const { handlerTimeout, onMistake, onUndeliverable, history } = parts.parseOptions(options);
    const implied = { handlerTimeout, onMistake, onUndeliverable, history };
    const plain = {
      ...implied,
      ...given,
      defaults: undefined,
      source: undefined,
      offsets: undefined,
      log: undefined,
    };
    const deadLetters = store && { name: store.name, schema: schemaOf(store) };
    return [pipeline.name, JSON.parse(JSON.stringify({ ...plain, deadLetters }))];
  });
  return Object.fromEntries(entries);
}

function definedInCode(
  { definePipeline, memoryOffsets, mysql, postgres }: Library,
  defaults: '0.6' | '0.7',
): Pipeline[] {
  const suffix = defaults === '0.6' ? '' : `-${defaults.replace('.', '_')}`;
  const outbox = { preset: 'strandline' } as const;
  const sources = {
    postgres: postgres({ url: 'postgres://localhost/shop', outbox }),
    mysql: mysql({ url: 'mysql://localhost/shop', outbox }),
    'mysql-long-name': mysql({ url: `mysql://localhost/${'shop'.repeat(16)}`, outbox }),
  };
  return Object.entries(sources).map(([name, source]) =>
    definePipeline({
      name: name + suffix,
      ...(defaults === '0.7' && { defaults }),
      source,
      offsets: memoryOffsets(),
      handle: () => undefined,
    }),
  );
}
