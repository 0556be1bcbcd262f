import { effect, signal } from '@preact/signals';

/** Settings stored in the browser. The token lasts until the tab is closed; the others persist. */
const TOKEN = 'strandline.token';
const BY = 'strandline.by';
const THEME = 'strandline.theme';
const SHORTCUTS = 'strandline.shortcuts';

export type Theme = 'auto' | 'light' | 'dark';

export const token = signal(read(sessionStorage, TOKEN));
/** Set when the API reports that the token is missing or wrong. */
export const tokenRequired = signal(false);
/** The name that the operator entered. It is recorded with each action. */
export const by = signal(read(localStorage, BY));
export const theme = signal<Theme>(themeOf(read(localStorage, THEME)));
/** Whether single-key shortcuts are enabled. Users of speech input, for example, need to turn them off. */
export const shortcuts = signal(read(localStorage, SHORTCUTS) !== 'off');

effect(() => {
  write(sessionStorage, TOKEN, token.value);
});
effect(() => {
  write(localStorage, BY, by.value);
});
effect(() => {
  write(localStorage, THEME, theme.value);
  if (theme.value === 'auto') delete document.documentElement.dataset['theme'];
  else document.documentElement.dataset['theme'] = theme.value;
});
effect(() => {
  write(localStorage, SHORTCUTS, shortcuts.value ? '' : 'off');
});

takeTokenFromLink();
// A link that is pasted into an open tab changes only the fragment.
window.addEventListener('hashchange', takeTokenFromLink);

/** The link that `run` shows ends with its token. That is in the fragment, which browsers do not send, and is removed at once. */
function takeTokenFromLink(): void {
  const [, route, given] = /^(.*)[?&]token=([\w-]+)$/.exec(location.hash) ?? [];
  if (given === undefined) return;
  history.replaceState(null, '', route);
  token.value = given;
  tokenRequired.value = false;
}

/** The server refuses to start with any other token, and `fetch` throws on some of the other characters. */
export function isSendable(text: string): boolean {
  return /^[\x21-\x7e]+$/.test(text);
}

function themeOf(text: string): Theme {
  return text === 'light' || text === 'dark' ? text : 'auto';
}

/** Browsers may deny access to storage. */
function read(storage: Storage, name: string): string {
  try {
    return storage.getItem(name) ?? '';
  } catch {
    return '';
  }
}

function write(storage: Storage, name: string, value: string): void {
  try {
    if (value === '') storage.removeItem(name);
    else storage.setItem(name, value);
  } catch {
    // Without storage, the value lasts until the page is reloaded.
  }
}
