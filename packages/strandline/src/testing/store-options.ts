import { WITHOUT_STORE, type Source } from '@strandline/core';
import { overlay } from '@strandline/pipeline';

const NEED_STORE = [
  'deadLetters',
  'history',
  'startFrom',
  'onGap',
  'onUndeliverable',
  'overflow',
  'parking',
  'prune',
];

/** The options for a pipeline on this source that stores and deletes nothing. */
export function withoutStore<Given extends object>(options: Given, source: Source): Given {
  const unset = Object.fromEntries(NEED_STORE.map((name) => [name, undefined]));
  return { ...options, ...unset, source: Object.assign(overlay(source, {}), { [WITHOUT_STORE]: true }) };
}
