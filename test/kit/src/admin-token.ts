/** The token of the admin servers that tests start. */
export const ADMIN_TOKEN = 'test-admin-token';

/** `fetch` with that token. */
export function adminFetch(
  url: string | URL,
  init: Omit<RequestInit, 'headers'> & { readonly headers?: Record<string, string> } = {},
): Promise<Response> {
  return fetch(url, { ...init, headers: { authorization: `Bearer ${ADMIN_TOKEN}`, ...init.headers } });
}
