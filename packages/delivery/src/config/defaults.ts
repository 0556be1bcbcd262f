import { databaseOf, needsStore } from '@strandline/core';
import type { AnyPipelineOptions } from './options.js';

type Options = Partial<Pick<AnyPipelineOptions, 'source' | 'deadLetters'>>;

/** Fills in the options whose defaults follow from the source and the SQL store. They are not validated yet, and may be anything. */
export function withDefaults<Given extends Options>(options: Given): Given {
  const { source, deadLetters: given } = (options as Options | null | undefined) ?? {};
  const deadLetters = given ?? (needsStore(source) ? databaseOf(source)?.store('own') : undefined);
  if (deadLetters === undefined) return options;
  // Without a table, a replay could not read the payloads.
  const hasHistory = 'outbox' in Object(source) && Reflect.get(Object(deadLetters), 'history') !== undefined;
  const implied = { deadLetters, onUndeliverable: 'park', ...(hasHistory && { history: {} }) };
  const missing = Object.entries(implied).filter(([name]) => Reflect.get(options, name) === undefined);
  // The options may be an instance of a class, whose `handle` a spread would lose.
  const filled = Object.create(Reflect.getPrototypeOf(options)) as Given;
  return Object.assign(filled, options, Object.fromEntries(missing));
}
