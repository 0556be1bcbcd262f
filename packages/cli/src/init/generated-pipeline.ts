import { compileFunction } from 'node:vm';
import { invariant } from '@strandline/core';
import { definePipeline, type Pipeline, type PipelineOptions } from '@strandline/pipeline';
import { createLog } from '../output/log.js';

const IMPORT = /^import \{ (.*) \} from 'strandline';$/m;

/** A config uses only some of these, and loading the others would take about as long as the checks. */
const FACTORIES: Readonly<Record<string, () => Promise<unknown>>> = {
  deadLetters: async () => (await import('@strandline/stores/sql')).deadLetters,
  fileOffsets: async () => (await import('@strandline/stores/local')).fileOffsets,
  mysql: async () => (await import('@strandline/mysql')).mysql,
  postgres: async () => (await import('@strandline/postgres')).postgres,
  redisOffsets: async () => (await import('@strandline/stores/redis')).redisOffsets,
  relayNats: async () => (await import('@strandline/handlers/relay')).relayNats,
  relayPubsub: async () => (await import('@strandline/handlers/relay')).relayPubsub,
  relayRabbitmq: async () => (await import('@strandline/handlers/relay')).relayRabbitmq,
  relaySns: async () => (await import('@strandline/handlers/relay')).relaySns,
  relaySqs: async () => (await import('@strandline/handlers/relay')).relaySqs,
  webhook: async () => (await import('@strandline/handlers/webhook')).webhook,
};

/**
 * The pipeline of the text that this run has generated. Importing the file would need the variables in the
 * process's environment, where the administrator's DATABASE_URL may be, and a compiler that takes longer than the checks.
 */
export async function generatedPipeline(
  text: string,
  variables: ReadonlyMap<string, string>,
): Promise<Pipeline> {
  // Invalid text in a file that init has read is no fault of the generated config.
  const quiet = { onMistake: 'warn', log: createLog('silent') } as const;
  const names = IMPORT.exec(text)?.[1]?.split(', ');
  if (names === undefined) {
    const { loadYaml } = await import('../config/yaml/load-yaml.js');
    const variable = (name: string, fallback = ''): string => variables.get(name) ?? fallback;
    const [pipeline] = loadYaml('the config', undefined, { text, variable, overrides: quiet });
    invariant(pipeline !== undefined, 'a YAML config has a pipeline');
    return pipeline;
  }
  const own: Readonly<Record<string, unknown>> = {
    env: (name: string): string | undefined => variables.get(name),
    definePipeline: (options: PipelineOptions): Pipeline => definePipeline({ ...options, ...quiet }),
  };
  const values = await Promise.all(names.map(async (name) => own[name] ?? (await FACTORIES[name]?.())));
  const body = text.replace(IMPORT, '').replace(/^export default /m, 'return ');
  return (compileFunction(body, names) as (...imports: unknown[]) => Pipeline)(...values);
}
