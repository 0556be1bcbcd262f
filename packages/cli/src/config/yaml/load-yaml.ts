import { nearestName } from '@strandline/core/schemas';
import { relayNats, relayPubsub, relayRabbitmq, relaySns, relaySqs } from '@strandline/handlers/relay';
import { webhook, webhookBatch } from '@strandline/handlers/webhook';
import { relayKafka } from '@strandline/kafka/relay';
import { kafka } from '@strandline/kafka/source';
import { mysql } from '@strandline/mysql';
import { definePipeline, type Pipeline } from '@strandline/pipeline';
import { postgres } from '@strandline/postgres';
import { fileOffsets } from '@strandline/stores/local';
import { redisOffsets } from '@strandline/stores/redis';
import { deadLetters } from '@strandline/stores/sql';
import type { Warn } from '../find-config.js';
import { readYaml, type YamlConfig, type YamlInput } from './document.js';
import { CODE_OPTIONS } from './code-options.js';
import { fieldName, type FieldErrors } from './errors.js';
import type { FieldPath } from './references.js';
import { withScalarsConverted } from './scalars.js';

/** A function of the public API. It validates its own options, so YAML has no schema of its own. */
type Factory = (options: never) => unknown;
type Fields = Readonly<Record<string, unknown>>;

/** For each field that selects a component: the name that its messages use, and its factory. */
type Choices = Readonly<Record<string, readonly [subject: string, factory: Factory]>>;

const SOURCES: Choices = {
  postgres: ['postgres', postgres],
  mysql: ['mysql', mysql],
  kafka: ['kafka', kafka],
};
const OFFSETS: Choices = { redis: ['redisOffsets', redisOffsets], file: ['fileOffsets', fileOffsets] };
const HANDLERS: Choices = {
  webhook: ['webhook', webhook],
  relayKafka: ['relayKafka', relayKafka],
  relayNats: ['relayNats', relayNats],
  relayPubsub: ['relayPubsub', relayPubsub],
  relayRabbitmq: ['relayRabbitmq', relayRabbitmq],
  relaySns: ['relaySns', relaySns],
  relaySqs: ['relaySqs', relaySqs],
};
const BATCH_HANDLERS: Choices = { ...HANDLERS, webhook: ['webhook', webhookBatch] };

/**
 * Builds the pipeline that a YAML file describes, or those in its `pipelines` list.
 *
 * @param given for `init`. Its `overrides` replace options of each pipeline.
 */
export function loadYaml(
  file: string,
  warn?: Warn,
  given?: YamlInput & { readonly overrides: Fields },
): readonly Pipeline[] {
  const config = readYaml(file, given);
  for (const warning of config.warnings) warn?.(warning);
  return new PipelineBuilder(config, given?.overrides ?? {}).all(config.data);
}

class PipelineBuilder {
  readonly #errors: FieldErrors;
  readonly #textAt: YamlConfig['textAt'];
  readonly #overrides: Fields;

  constructor({ errors, textAt }: YamlConfig, overrides: Fields) {
    this.#overrides = overrides;
    this.#errors = errors;
    this.#textAt = textAt;
  }

  all(data: unknown): readonly Pipeline[] {
    const { pipelines, ...rest } = this.#mapping(data, []);
    if (pipelines === undefined) {
      if (!('source' in rest)) this.#refuseMisspelled(rest, [], ['pipelines']);
      return [this.#pipeline(rest, [])];
    }
    if (!Array.isArray(pipelines) || pipelines.length === 0 || Object.keys(rest).length > 0)
      throw this.#errors.invalid(
        ['pipelines'],
        'must be a list of at least one pipeline, and the only top-level field.',
      );
    const built = pipelines.map((item, index) => this.#pipeline(item, ['pipelines', index]));
    const repeated = built.findIndex(
      ({ name }, index) => built.findIndex((other) => other.name === name) < index,
    );
    if (repeated < 0) return built;
    throw this.#errors.invalid(
      ['pipelines', repeated, 'name'],
      'is the name of an earlier pipeline.',
      'Give each pipeline its own name.',
    );
  }

  #pipeline(data: unknown, path: FieldPath): Pipeline {
    const fields = this.#mapping(data, path);
    const needsCode = Object.keys(CODE_OPTIONS).find((name) => name in fields);
    if (needsCode !== undefined)
      throw this.#errors.invalid([...path, needsCode], 'is not an option in YAML.', CODE_OPTIONS[needsCode]);
    const [handler = 'webhook'] = Object.keys(isMapping(fields['handle']) ? fields['handle'] : {}).filter(
      (name) => name in HANDLERS,
    );
    // It stands in for an option of the pipeline, so this is where users put it.
    if ('clearsOnRebuild' in fields)
      throw this.#misplaced([...path, 'clearsOnRebuild'], [...path, 'handle', handler]);
    const missing = ['source', 'offsets', 'handle'].filter((name) => !(name in fields));
    this.#refuseMisspelled(fields, path, missing);
    const handlers = fields['batch'] === undefined ? HANDLERS : BATCH_HANDLERS;
    const options: Record<string, unknown> = {
      ...fields,
      ...this.#overrides,
      source: this.#component(fields['source'], [...path, 'source'], SOURCES),
      offsets: this.#component(fields['offsets'], [...path, 'offsets'], OFFSETS),
      handle: this.#component(fields['handle'], [...path, 'handle'], handlers),
    };
    if (fields['deadLetters'] !== undefined)
      options['deadLetters'] = this.#build(
        fields['deadLetters'],
        [...path, 'deadLetters'],
        ['deadLetters', deadLetters],
      );
    if (fields['handlers'] !== undefined) {
      const named = Object.entries(this.#mapping(fields['handlers'], [...path, 'handlers']));
      options['handlers'] = Object.fromEntries(
        named.map(([name, handler]) => [
          name,
          this.#component(handler, [...path, 'handlers', name], handlers),
        ]),
      );
    }
    return this.#build(options, path, ['pipeline', definePipeline]) as Pipeline;
  }

  /** A mapping with one field, whose name selects the component and whose value is its options. */
  #component(data: unknown, path: FieldPath, choices: Choices): unknown {
    const [first, ...others] = isMapping(data) ? Object.entries(data) : [];
    const choice = Object.entries(choices).find(([name]) => name === first?.[0]);
    if (choice !== undefined && others.length === 0)
      return this.#build(first?.[1], [...path, choice[0]], choice[1]);
    const names = Object.keys(choices);
    const stray = others.find(([name]) => !names.includes(name) && /^\w+$/.test(name))?.[0];
    if (choice !== undefined && stray !== undefined)
      throw this.#misplaced([...path, stray], [...path, choice[0]]);
    const rule = `must have exactly one of these fields: ${names.join(', ')}.`;
    const nearest = choice === undefined ? nearestName(first?.[0] ?? '', names) : undefined;
    throw this.#errors.invalid(path, nearest === undefined ? rule : `${rule} Did you mean ${nearest}?`);
  }

  #misplaced(path: FieldPath, owner: FieldPath): Error {
    const remedy = `If it is an option of ${fieldName(owner)}, indent it below that line.`;
    return this.#errors.invalid(path, 'is not an option here.', remedy);
  }

  /** Reports a field that resembles one of those that are missing. */
  #refuseMisspelled(fields: Fields, path: FieldPath, missing: readonly string[]): void {
    // Two valid options resemble `handle`, and a key that is not a name may hold a secret.
    const candidates = Object.keys(fields).filter((key) => /^(?!handlers$|handlerTimeout$)[\w-]+$/.test(key));
    for (const name of missing) {
      const written = nearestName(name, candidates);
      if (written !== undefined)
        throw this.#errors.invalid([...path, written], `is not an option. Did you mean ${name}?`);
    }
  }

  #build(data: unknown, path: FieldPath, [subject, factory]: Choices[string]): unknown {
    const options = this.#mapping(data, path);
    return this.#errors.at(path, subject, () =>
      withScalarsConverted(
        options,
        (inner) => this.#textAt([...path, ...inner]),
        () => factory(options as never),
      ),
    );
  }

  #mapping(data: unknown, path: FieldPath): Fields {
    if (isMapping(data)) return data;
    throw this.#errors.invalid(path, 'must be a mapping of fields.');
  }
}

function isMapping(data: unknown): data is Fields {
  return typeof data === 'object' && data !== null && !Array.isArray(data);
}
