export type Route =
  | { readonly view: 'pipelines' }
  | { readonly view: 'overview' | 'replays' | 'health' | 'audit'; readonly pipeline: string }
  | { readonly view: 'keys'; readonly pipeline: string; readonly list: KeyList; readonly search: string }
  | { readonly view: 'key'; readonly pipeline: string; readonly key: string }
  | { readonly view: 'letters'; readonly pipeline: string; readonly filter: DeadLetterFilterForm };

/** The tabs of the keys view. */
export const KEY_LISTS = ['oldest', 'failing', 'slowest', 'busiest', 'stuck', 'held'] as const;
export type KeyList = (typeof KEY_LISTS)[number];

/** `unresolved` is waiting or skipped, as in `strandline dead-letters list`. */
export const LETTER_STATES = ['waiting', 'skipped', 'unresolved', 'discarded', 'handled'] as const;

export interface DeadLetterFilterForm {
  readonly key: string;
  readonly group: string;
  readonly type: string;
  readonly error: string;
  readonly state: (typeof LETTER_STATES)[number];
  /** The minimum number of minutes since the dead letter was stored. */
  readonly age: string;
}

export const DEFAULT_FILTER: DeadLetterFilterForm = {
  key: '',
  group: '',
  type: '',
  error: '',
  state: 'waiting',
  age: '',
};

/**
 * Parses a URL fragment. The route is kept in the fragment because keys may be personal data, and browsers do not send
 * fragments. Missing or unknown values fall back to defaults.
 */
export function parseRoute(hash: string): Route {
  const [path = '', query = ''] = hash.replace(/^#\/?/, '').split('?', 2);
  const [pipeline, view, ...rest] = path.split('/').map(decoded);
  if (pipeline === undefined || pipeline === '') return { view: 'pipelines' };
  const params = new URLSearchParams(query);
  switch (view) {
    case 'keys':
      return {
        view,
        pipeline,
        list: oneOf(KEY_LISTS, params.get('list')),
        search: params.get('search') ?? '',
      };
    case 'key':
      return { view, pipeline, key: params.get('key') ?? rest.join('/') };
    case 'letters':
      return { view, pipeline, filter: letterFilterOf(params) };
    case 'replays':
    case 'health':
    case 'audit':
      return { view, pipeline };
    default:
      return { view: 'overview', pipeline };
  }
}

export function href(route: Route): string {
  if (route.view === 'pipelines') return '#/';
  const at = `#/${encodeURIComponent(wellFormed(route.pipeline))}/${route.view}`;
  switch (route.view) {
    case 'keys':
      return at + queryOf({ list: route.list === 'oldest' ? '' : route.list, search: route.search });
    case 'key':
      return at + queryOf({ key: route.key });
    case 'letters': {
      const { state, ...rest } = route.filter;
      return at + queryOf({ ...rest, state: state === 'waiting' ? '' : state });
    }
    default:
      return at;
  }
}

function letterFilterOf(params: URLSearchParams): DeadLetterFilterForm {
  return {
    key: params.get('key') ?? '',
    group: params.get('group') ?? '',
    type: params.get('type') ?? '',
    error: params.get('error') ?? '',
    state: oneOf(LETTER_STATES, params.get('state')),
    age: /^\d{1,7}$/.test(params.get('age') ?? '') ? (params.get('age') ?? '') : '',
  };
}

function queryOf(fields: Readonly<Record<string, string>>): string {
  const params = new URLSearchParams(Object.entries(fields).filter(([, value]) => value !== '')).toString();
  return params === '' ? '' : `?${params}`;
}

/** Falls back to the first known value. */
function oneOf<T extends string>(known: readonly [T, ...T[]], found: string | null): T {
  return known.find((one) => one === found) ?? known[0];
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** Replaces lone surrogates, which `encodeURIComponent` rejects. */
function wellFormed(text: string): string {
  return text.replace(/[\ud800-\udfff]/gu, '\ufffd');
}
