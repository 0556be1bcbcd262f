import type { MistakeFinding } from './report.js';

export const ERROR_RESULT: MistakeFinding = [
  'HANDLER_ERROR_RESULT',
  'A handler returned { data: null, error }, as some clients do instead of throwing.',
  'Write const { error } = await …; if (error) throw error. If the value is no failure, return nothing.',
];

/** The fields that Supabase, Resend, openapi-fetch and Hey API return beside `error`, with their types. Any of them may be null. */
const FIELD_TYPES: ReadonlyMap<string, string> = new Map([
  ['data', 'object'],
  ['count', 'number'],
  ['status', 'number'],
  ['statusText', 'string'],
  ['success', 'boolean'],
  ['headers', 'object'],
  ['request', 'object'],
  ['response', 'object'],
]);

/** Whether a value is the failure of a client that does not throw. A row with the columns `data` and `error` has others too, such as its id. */
export function isErrorResult(result: unknown): boolean {
  if (!isObject(result) || !hasFailed(result)) return false;
  return Object.keys(result).every((name) => {
    const value = ownValue(result, name) ?? null;
    const type = FIELD_TYPES.get(name);
    return name === 'error' || (type !== undefined && (value === null || typeof value === type));
  });
}

function hasFailed(result: object): boolean {
  // openapi-fetch returns `{ error, response }`, where `error` is the body, and so may be a page of HTML or nothing.
  const response = Object(ownValue(result, 'response')) as Partial<Response & Record<symbol, unknown>>;
  if (response[Symbol.toStringTag] === 'Response' && Number(response.status) >= 400)
    return Object.hasOwn(result, 'error');
  if (!isObject(ownValue(result, 'error')) || !Object.hasOwn(result, 'data')) return false;
  const data = ownValue(result, 'data') ?? null;
  if (data === null) return true;
  // Some clients keep the shape of the data, as in `{ user: null, session: null }`.
  const names = Object.getPrototypeOf(data) === Object.prototype ? Object.keys(data) : [];
  return names.length > 0 && names.every((name) => ownValue(data, name) === null);
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

/** Calls no getter, which on an ORM's entity could start a query. */
function ownValue(holder: unknown, name: string): unknown {
  return Object.getOwnPropertyDescriptor(holder, name)?.value;
}
