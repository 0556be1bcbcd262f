import type { InstanceStore } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import { hashedKey } from '../telemetry/logger.js';

export const LEFT_OUT = '(left out)';

type KeySettings = Pick<PipelineConfig, 'name' | 'logKeys'>;

/**
 * JSON without business data. It selects by field name, so that new fields are covered: `key`, `group` and lists named `…keys`
 * are masked. A `message` is dropped whole, because it can quote any key.
 */
export function redacted(value: unknown, mask: (key: string) => string, field = ''): unknown {
  if (typeof value === 'string') {
    if (field === 'message') return LEFT_OUT;
    return /keys?$|^group$/i.test(field) ? mask(value) : value;
  }
  if (Array.isArray(value)) return value.map((item: unknown) => redacted(item, mask, field));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, redacted(item, mask, name)]));
}

/** The hash by which the log names a key, or would with `logKeys: 'hashed'`. */
export function keyDigest({ name, logKeys }: KeySettings, key: string): string {
  return hashedKey(key, typeof logKeys === 'object' ? logKeys.secret : name);
}

/** A register whose reports show no more than `logKeys` allows. */
export function withLogKeys(register: InstanceStore, settings: KeySettings): InstanceStore {
  if (settings.logKeys === 'plain') return register;
  const mask = (key: string): string => (settings.logKeys === 'none' ? LEFT_OUT : keyDigest(settings, key));
  return {
    report: (pipeline, report, ttl) =>
      register.report(pipeline, { ...report, details: redacted(report.details, mask) }, ttl),
    leave: (pipeline, id) => register.leave(pipeline, id),
    list: (pipeline) => register.list(pipeline),
  };
}
