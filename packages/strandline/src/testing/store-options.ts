import { PROTECTIONS } from '@strandline/pipeline';

interface Options {
  readonly defaults?: string;
}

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

/** Replaces `defaults` with those of its options that concern the handler. */
export function withProtections<Given extends Options>(options: Given): Given {
  return options.defaults === undefined ? options : { ...PROTECTIONS, ...options, defaults: undefined };
}

/** The options for a pipeline that stores and deletes nothing. */
export function withoutStore<Given extends Options>(options: Given): Given {
  return { ...withProtections(options), ...Object.fromEntries(NEED_STORE.map((name) => [name, undefined])) };
}
