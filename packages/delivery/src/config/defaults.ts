import { databaseOf, needsStore, type DeadLetterStore, type SourceDatabase } from '@strandline/core';
import { overlay } from '../support/overlay.js';
import type { AnyPipelineOptions } from './options.js';

type Options = Partial<Pick<AnyPipelineOptions, 'source' | 'deadLetters'>>;

/** Fills in the options whose defaults follow from the source and the SQL store. They are not validated yet, and may be anything. */
export function withDefaults<Given extends Options>(options: Given): Given {
  const { source, deadLetters: given } = (options as Options | null | undefined) ?? {};
  const deadLetters = storeOf(given, needsStore(source) ? databaseOf(source) : undefined);
  if (deadLetters === undefined) return options;
  // Without a table, a replay could not read the payloads.
  const hasHistory = 'outbox' in Object(source) && Reflect.get(Object(deadLetters), 'history') !== undefined;
  const history = Reflect.get(options, 'history') === undefined && hasHistory ? { history: {} } : {};
  // The options may be an instance of a class, whose `handle` a spread would lose.
  const filled = Object.create(Reflect.getPrototypeOf(options)) as Given;
  return Object.assign(filled, options, { deadLetters }, history);
}

/** A user's own store need not keep the pause, holds and reports. They are then on the source's connection. */
function storeOf(
  given: DeadLetterStore | undefined,
  database: SourceDatabase | undefined,
): DeadLetterStore | undefined {
  if (given === undefined) return database?.store('own');
  if (database === undefined || !('claim' in Object(given)) || given.state !== undefined) return given;
  const own = database.store('own');
  return overlay(given, {
    ...(own.state && { state: own.state.bind(own) }),
    close: async () => {
      await Promise.all([given.close(), own.close()]);
    },
  });
}
