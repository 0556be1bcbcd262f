import { compileFunction } from 'node:vm';
import { invariant } from '@strandline/core';
import { definePipeline, type Pipeline, type PipelineOptions } from '@strandline/pipeline';
import { createLog } from '../output/log.js';
import { NAME_COMMENT } from './config-text.js';

const IMPORT = /^import \{ (.*) \} from 'strandline';$/m;
const EXPORT = /^export default /m;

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

/** Every option that the `init` of any release has written, or advises to add. */
const OPTIONS = `name defaults source start firstStart outbox outboxes preset table id key type payload payloadFormat headers column path as
  snapshotWhere snapshotOrder offsets directory deadLetters postgres mysql schema onUndeliverable history retention payloads onPartialReplay
  prune keep createdAt onGap handlerTimeout onMistake handle exchange queue subject partitions escapeQuotes metadata undecidedXa`;

/** The pieces of the call of `definePipeline`. No sequence of them can reach a property, or call anything but a factory. */
const PIECES = new RegExp(
  [
    /handle\(event, ctx\) \{\s+ctx\.log\.info\(\{ id: event\.id, type: event\.type \}, 'handled'\);\s+\}/
      .source,
    /concurrency: \d+,\s+(?=handle: webhook\()/.source,
    /(?:url|secret|queueUrl|topicArn|topic): env\('\w+'\)/.source,
    `(?:${OPTIONS.split(/\s+/).join('|')}): \\[?`,
    `(?:${Object.keys(FACTORIES).join('|')})\\(\\{`,
    /'(?:[^'\\\n]|\\.)*'|\d[\d_ *]*|(?:url|true|false)\b|\}\)|[\s{},\]]/.source,
  ].join('|'),
  'gy',
);

const FRAME =
  /^import \{ [\w, ]+ \} from 'strandline';\s+(?:const url = env\('DATABASE_URL'\);\s+)?export default definePipeline\(\{([^]*)\}\);\s*$/;

/** YAML never has code, so it only matters that the file has one pipeline, and that `init` has chosen its variables. */
function isGeneratedYaml(text: string): boolean {
  return text.startsWith(`# ${NAME_COMMENT}`) && /^name: /m.test(text);
}

/**
 * Whether a config is as the `init` of some release wrote it, apart from its comments and the values of its options. Such a config has
 * no code of the user's, so `generatedPipeline` may evaluate it in this process.
 */
export function isGenerated(text: string): boolean {
  if (isGeneratedYaml(text)) return true;
  const options = FRAME.exec(text.replaceAll(/^ *\/\/.*$/gm, ''))?.[1];
  return options?.replaceAll(PIECES, '') === '';
}

/** The variables that a generated config reads. */
export function variablesIn(text: string): string[] {
  const [code, reference] = isGeneratedYaml(text)
    ? [/^(?! *#).*/gm, /(?<!\$)\$\{(?!(?:key|type|partition)\})(\w+)/g]
    : [/^(?! *\/\/).*/gm, /\benv\('(\w+)'\)/g];
  return [...text.matchAll(code)].flatMap(([line]) =>
    [...line.matchAll(reference)].map(([, name = '']) => name),
  );
}

/**
 * The pipeline of a config for which `isGenerated` holds. Importing the file would need the variables in the
 * process's environment, where the administrator's DATABASE_URL may be, and a compiler that takes longer than the checks.
 */
export async function generatedPipeline(
  text: string,
  variables: ReadonlyMap<string, string>,
): Promise<Pipeline> {
  // Invalid text in a file that init has read is no fault of the generated config.
  const quiet = { onMistake: 'warn', log: createLog('silent') } as const;
  if (isGeneratedYaml(text)) {
    const { loadYaml } = await import('../config/yaml/load-yaml.js');
    const variable = (name: string, fallback = ''): string => variables.get(name) ?? fallback;
    const [pipeline] = loadYaml('the config', undefined, { text, variable, overrides: quiet });
    invariant(pipeline !== undefined, 'a YAML config has a pipeline');
    return pipeline;
  }
  const names = IMPORT.exec(text)?.[1]?.split(', ');
  invariant(
    names !== undefined && EXPORT.test(text),
    'a generated config has one import and a default export',
  );
  const own: Readonly<Record<string, unknown>> = {
    env: (name: string): string | undefined => variables.get(name),
    definePipeline: (options: PipelineOptions): Pipeline => definePipeline({ ...options, ...quiet }),
  };
  const values = await Promise.all(names.map(async (name) => own[name] ?? (await FACTORIES[name]?.())));
  const body = text.replace(IMPORT, '').replace(EXPORT, 'return ');
  return (compileFunction(body, names) as (...imports: unknown[]) => Pipeline)(...values);
}
