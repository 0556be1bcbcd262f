import { createHash } from 'node:crypto';

/** A Lua script. Redis caches it under its SHA-1 once it has run. */
export interface Script {
  readonly lua: string;
  readonly sha: string;
}

/** The value of the field `format` that this release reads and writes. */
export const format = '1';

/** The hash's fields that make an offset, in the order in which `claimScript` returns them. */
export const fields = [
  'format',
  'identity',
  'watermark',
  'completed',
  'epoch',
  'revision',
  'savedAt',
] as const;

/**
 * The preamble of the offset scripts. Counters are compared as numbers, which are exact in Lua up to 2^53. They must be
 * plain decimals, because Lua would also accept "0x10", " 7" and "1e3". Each script returns an array that begins with
 * its outcome, so that callers need not parse error messages.
 */
const checks = `
local key = KEYS[1]
local function counter(text)
  if not text or not string.find(text, '^%d+$') or #text > 16 then return nil end
  local number = tonumber(text)
  if number > 9007199254740991 then return nil end
  return number
end
local kind = redis.call('TYPE', key)['ok']
local missing = kind == 'none'
if not missing and kind ~= 'hash' then return {'wrong-type', kind} end
local epoch, revision, vacant = 0, 0, ''
if not missing then
  local held = redis.call('HMGET', key, 'format', 'epoch', 'revision', 'vacant')
  if held[1] ~= '${format}' then return {'wrong-format', held[1] or ''} end
  epoch, revision = counter(held[2]), counter(held[3])
  if not epoch then return {'wrong-field', 'epoch', held[2] or ''} end
  if not revision then return {'wrong-field', 'revision', held[3] or ''} end
  vacant = held[4] or ''
end
-- There is no offset, whatever else is remembered.
local none = missing or vacant == 'reset'
`;

/**
 * Arguments: identity, seed watermark, time, claimant, attempt, and the revision that was read or an empty string. Each
 * write is a single HSET, so it is atomic even if the server stops during the script.
 *
 * A claim that timed out can still arrive after a later claim by the same store, on a new connection, has succeeded. It
 * would raise the epoch again and fence its own process. The hash therefore records the last claimant and attempt, and
 * an older attempt by the same claimant changes nothing.
 */
export const claimScript = script(`${checks}
local last = redis.call('HMGET', key, 'claimant', 'attempt')
if last[1] ~= ARGV[4] or (counter(last[2]) or 0) < tonumber(ARGV[5]) then
  local mine = string.format('%.0f', epoch + 1)
  if none then
    redis.call('HSET', key, 'format', '${format}', 'identity', ARGV[1], 'watermark', ARGV[2], 'completed', '[]',
      'epoch', mine, 'revision', '0', 'savedAt', ARGV[3], 'claimant', ARGV[4], 'attempt', ARGV[5], 'vacant', '')
  elseif ARGV[6] ~= '' and tonumber(ARGV[6]) ~= revision then
    redis.call('HSET', key, 'epoch', mine, 'claimant', ARGV[4], 'attempt', ARGV[5], 'vacant', '')
  else
    redis.call('HSET', key, 'identity', ARGV[1], 'epoch', mine,
      'claimant', ARGV[4], 'attempt', ARGV[5], 'vacant', '')
  end
end
return {'claimed', unpack(redis.call('HMGET', key, ${fields.map((name) => `'${name}'`).join(', ')}))}
`);

/**
 * Arguments: identity, watermark, completed, epoch, revision, time. Returns a `CommitResult`.
 *
 * A vacant offset has not been claimed since an operator replaced it, so every commit is fenced. That includes a commit
 * with a higher epoch than the stored one, which a Redis failover may have lost. That epoch is recorded, so that no
 * later claim reuses it.
 */
export const commitScript = script(`${checks}
local mine = tonumber(ARGV[4])
if vacant ~= '' then
  if mine > epoch then redis.call('HSET', key, 'epoch', ARGV[4]) end
  return {'fenced'}
end
if epoch > mine then return {'fenced'} end
local lost = missing or epoch < mine
if not lost and revision >= tonumber(ARGV[5]) then return {'stale'} end
redis.call('HSET', key, 'format', '${format}', 'identity', ARGV[1], 'watermark', ARGV[2], 'completed', ARGV[3],
  'epoch', ARGV[4], 'revision', ARGV[5], 'savedAt', ARGV[6])
if lost then return {'restored'} end
return {'saved'}
`);

/**
 * Arguments: the epoch, revision, watermark and time of the offset that was read, all empty if there was none; then
 * `set` or `reset`, and the new identity, watermark, completed ranges and time; then the replaced offset as JSON.
 *
 * A reset keeps the hash and its epoch, so that epochs keep increasing.
 */
export const replaceScript = script(`${checks}
if none ~= (ARGV[1] == '') then return {'changed'} end
if not none then
  local held = redis.call('HMGET', key, 'watermark', 'savedAt')
  if epoch ~= tonumber(ARGV[1]) or revision ~= tonumber(ARGV[2]) or held[1] ~= ARGV[3] or held[2] ~= ARGV[4] then
    return {'changed'}
  end
end
redis.call('HSET', key, 'format', '${format}', 'vacant', ARGV[5], 'identity', ARGV[6], 'watermark', ARGV[7],
  'completed', ARGV[8], 'epoch', string.format('%.0f', epoch + 1), 'revision', '0', 'savedAt', ARGV[9],
  'replaced', ARGV[10])
return {'replaced'}
`);

/** Redis deletes a hash with its last field. DEL is not among the commands that the documented ACL grants. */
export const removeScript = script(`
local entries = redis.call('HGETALL', KEYS[1])
for i = 1, #entries, 2 do redis.call('HDEL', KEYS[1], entries[i]) end
return {'removed'}
`);

export function script(lua: string): Script {
  return { lua, sha: createHash('sha1').update(lua).digest('hex') };
}
