import type { Pipeline } from '@strandline/pipeline';
import { CliError } from '../errors.js';

const METHODS = ['start', 'stop', 'status'] as const;

/**
 * Validates a config's export: one pipeline or a list. It checks their shape and not their class, because the config
 * may import another copy of strandline. Throws `CLI_CONFIG_INVALID`.
 */
export function pipelinesOf(exported: unknown, file: string): readonly Pipeline[] {
  const subject = `The default export of ${file}`;
  if (!Array.isArray(exported)) return [pipelineOf(exported, subject)];
  const pipelines = exported.map((item, index) => pipelineOf(item, `${subject}, [${String(index)}],`));
  if (pipelines.length === 0) throw invalid(`${subject} is an empty list.`);
  const names = pipelines.map(({ name }) => name);
  const twice = names.find((name, index) => names.indexOf(name) !== index);
  if (twice !== undefined) {
    throw invalid(
      `${subject} has two pipelines named ${twice}. They would share an offset, and only one would run.`,
      'Give each pipeline a unique name.',
    );
  }
  return pipelines;
}

function pipelineOf(value: unknown, subject: string): Pipeline {
  if (value === undefined) throw invalid(`${subject} is missing.`);
  if (typeof value !== 'object' || value === null)
    throw invalid(`${subject} is ${value === null ? 'null' : `a ${typeof value}`}, not a pipeline.`);
  if (typeof (value as PromiseLike<unknown>).then === 'function') {
    throw invalid(`${subject} is a promise, not a pipeline.`, 'Await it. A config can use top-level await.');
  }
  const parts = value as Partial<Pipeline>;
  const missing = [
    ...(typeof parts.name === 'string' ? [] : ['name']),
    ...METHODS.filter((method) => typeof parts[method] !== 'function').map((method) => `${method}()`),
    ...('finished' in value ? [] : ['finished']),
  ];
  if (missing.length > 0)
    throw invalid(`${subject} is an object without ${missing.join(', ')}, not a pipeline.`);
  // A pipeline does not carry its version, so this goes by a method that 0.7.0 introduced.
  if (typeof parts.erase !== 'function')
    throw invalid(
      `${subject} was defined with a release of strandline before 0.7.0, which this command does not support.`,
      "Update the strandline package that the config imports, or use that package's own command: npx strandline.",
    );
  return value as Pipeline;
}

function invalid(
  problem: string,
  remedy = 'Write: export default definePipeline({ … }), or a list of such pipelines.',
): CliError {
  return new CliError('CLI_CONFIG_INVALID', problem, remedy);
}
