import { checkName } from '../offsets-error.js';

/** Each pipeline has one key of each kind. Only releases up to 0.7.0 write `controls`. */
export type KeyKind = 'offset' | 'bookmarks' | 'controls';

/**
 * The pipeline's name is the hash tag, so that a cluster puts all its keys in one slot. Braces in the name are
 * percent-encoded, because they would end the tag early.
 */
export function keyOf(prefix: string, pipeline: string, kind: KeyKind): string {
  checkName(pipeline);
  return `${prefix}:{${pipeline.replace(/[%{}]/g, encodeURIComponent)}}:${kind}`;
}

/** The SCAN pattern for all keys of one kind. */
export function patternOf(prefix: string, kind: KeyKind): string {
  return `${prefix.replaceAll(/[*?[\]\\]/g, String.raw`\$&`)}:{*}:${kind}`;
}

/** Returns the pipeline that owns the key, or null for another key: the pattern also matches longer prefixes. */
export function pipelineOfKey(prefix: string, key: string, kind: KeyKind): string | null {
  const [before, after] = [`${prefix}:{`, `}:${kind}`];
  if (!key.startsWith(before) || !key.endsWith(after)) return null;
  if (key.length <= before.length + after.length) return null;
  const pipeline = key.slice(before.length, -after.length).replaceAll(/%(?:25|7B|7D)/g, decodeURIComponent);
  return keyOf(prefix, pipeline, kind) === key ? pipeline : null;
}
