import { NO_CONTROLS, type Controls, type FormerControls } from '@strandline/core';
import { OffsetsError } from '../offsets-error.js';
import { controlsSchema } from '../records.js';
import type { Calls } from './calls.js';
import { json } from './record.js';
import { format, script } from './scripts.js';

const readControls = `
local key = KEYS[1]
local kind = redis.call('TYPE', key)['ok']
if kind ~= 'none' and kind ~= 'hash' then return {'wrong-type', kind} end
local held = redis.call('HMGET', key, 'format', 'revision', 'controls')
local revision = '0'
if kind ~= 'none' then
  if held[1] ~= '${format}' then return {'wrong-format', held[1] or ''} end
  if not held[2] or not string.find(held[2], '^[1-9]%d*$') or #held[2] > 15 then
    return {'wrong-field', 'revision', held[2] or ''}
  end
  revision = held[2]
end
`;

const loadScript = script(`${readControls}
return {'found', revision, held[3] or ''}
`);

/** Arguments: the revision that was read. Redis deletes a hash with its last field. */
const removeScript = script(`${readControls}
if revision == ARGV[1] then redis.call('HDEL', key, 'format', 'revision', 'controls') end
return {'done'}
`);

/** Releases up to 0.7.0 kept a pipeline's controls in one hash. Their status reports expire by themselves. */
export function formerControls(calls: Calls): FormerControls {
  return {
    async load(pipeline) {
      const key = calls.keyOf(pipeline, 'controls');
      const [, revision, text] = await calls.run({ script: loadScript, key, args: [], replicated: false });
      return revision === '0' ? NO_CONTROLS : decodeControls(revision ?? '', text ?? '', key, calls.name);
    },
    async remove(pipeline, { revision }) {
      if (revision === 0) return;
      // A replica that misses this only brings back entries that the SQL store knows.
      const key = calls.keyOf(pipeline, 'controls');
      await calls.run({ script: removeScript, key, args: [String(revision)], replicated: false });
    },
  };
}

const record = json(controlsSchema);

/** @throws OffsetsError `OFFSETS_CORRUPT` if this release cannot read the record. */
function decodeControls(revision: string, text: string, key: string, store: string): Controls {
  const parsed = record.safeParse(text);
  if (!parsed.success) {
    throw new OffsetsError(
      'OFFSETS_CORRUPT',
      `Cannot read the pause and holds in key ${key} at ${store}: they are damaged or from another release.`,
      'Run the release that wrote them. Deleting the key ends the pause and releases every held key.',
    );
  }
  return { revision: Number(revision), ...parsed.data };
}
