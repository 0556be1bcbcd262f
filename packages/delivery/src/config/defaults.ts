import { databaseOf } from '@strandline/core';
import type { AnyPipelineOptions } from './options.js';

type Options = Partial<Pick<AnyPipelineOptions, 'defaults' | 'source' | 'deadLetters'>>;

/** A released set never changes: a new default gets a new name. The sets have the same options, and differ by `isGuarded`. */
export const DEFAULT_SETS = ['0.6', '0.7'] as const;

/** Whether a config has the protections of `'0.7'`. They could stop a working program, so any other config gets a warning instead. */
export function isGuarded({ defaults }: { readonly defaults?: Options['defaults'] | undefined }): boolean {
  return defaults === '0.7';
}

/** The part of `defaults` that needs no SQL store. */
export const PROTECTIONS = Object.freeze({
  handlerTimeout: 60_000,
  onPartialReplay: 'refuse',
} as const);

/** Fills in the options that `defaults` stands for. They are not validated yet, and may be anything. */
export function withDefaults<Given extends Options>(options: Given): Given {
  if (!DEFAULT_SETS.some((set) => set === (options as Options | undefined)?.defaults)) return options;
  const database = databaseOf(options.source);
  const deadLetters = options.deadLetters ?? database?.store('own');
  const implied = {
    ...PROTECTIONS,
    ...(deadLetters && { deadLetters, onUndeliverable: 'park' }),
    // Another source has no table from which a replay could read the payloads.
    ...(database && { history: { retention: 7 * 86_400_000, payloads: false } }),
  };
  const missing = Object.entries(implied).filter(([name]) => Reflect.get(options, name) === undefined);
  // The options may be an instance of a class, whose `handle` a spread would lose.
  const filled = Object.create(Reflect.getPrototypeOf(options)) as Given;
  return Object.assign(filled, options, Object.fromEntries(missing));
}
