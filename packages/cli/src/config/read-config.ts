import { databaseOf } from '@strandline/core';
import { amendInvocation } from '@strandline/core/remedy';
import type { Pipeline } from '@strandline/pipeline';
import { CliError } from '../errors.js';
import { findConfig, type Warn } from './find-config.js';

/** Prints an error, with the pipeline or file that it concerns. */
export type Report = (error: unknown, where?: string, pipeline?: string) => void;

export interface ReadConfig {
  readonly file: string;
  readonly pipelines: readonly Pipeline[];
}

/**
 * Finds and loads the config. On failure it reports the error and returns null.
 *
 * @param given as it was typed, relative to the working directory
 */
export async function readConfig(
  given: string | undefined,
  report: Report,
  warn: Warn,
): Promise<ReadConfig | null> {
  let file: string | undefined;
  try {
    file = findConfig(given, process.cwd(), warn);
    // Imported lazily, because `health` and `init` read no config.
    const { loadConfig } = await import('./load-config.js');
    const pipelines = await loadConfig(file, warn);
    const urlOf = ({ source }: Pipeline): string | null | undefined => databaseOf(source)?.settings().url;
    const urls = new Set(pipelines.map(urlOf));
    amendInvocation({
      hasSeveral: pipelines.length > 1,
      hasOneDatabase: urls.size === 1 && !urls.has(null),
    });
    return { file, pipelines };
  } catch (error) {
    // The errors of this package name the file themselves.
    report(error, error instanceof CliError ? undefined : file);
    return null;
  }
}

/** Returns the named pipeline, or the only one. Throws `CLI_PIPELINE`. */
export function choosePipeline({ file, pipelines }: ReadConfig, name: string | undefined): Pipeline {
  const names = pipelines.map((pipeline) => pipeline.name).join(', ');
  const [first, ...others] = pipelines;
  if (name === undefined && others.length > 0)
    throw new CliError(
      'CLI_PIPELINE',
      `${file} defines several pipelines.`,
      `Select one with --pipeline: ${names}.`,
    );
  const pipeline = name === undefined ? first : pipelines.find((one) => one.name === name);
  if (pipeline === undefined)
    throw new CliError(
      'CLI_PIPELINE',
      `${file} has no pipeline named ${String(name)}.`,
      `Use one of: ${names}.`,
    );
  return pipeline;
}
