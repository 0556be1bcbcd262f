import { timingSafeEqual, createHash } from 'node:crypto';
import { AdminError } from '../errors.js';

/** The fields of a request that access depends on. Headers are unmodified, and null if missing. */
export interface Caller {
  readonly method: string;
  /** The path by which the request is routed. */
  readonly path: string;
  readonly host: string | null;
  readonly origin: string | null;
  /** `Strandline-Origin`, in which the console repeats its origin. */
  readonly pageOrigin?: string | null;
  /** `Sec-Fetch-Site`, which browsers set and scripts cannot override. */
  readonly site: string | null;
  readonly authorization: string | null;
  /** `Strandline-Token`, for a host whose own authentication uses `Authorization`. */
  readonly token?: string | null;
  readonly contentType: string | null;
}

export interface AccessRules {
  /** Without one, only the wait token is accepted. */
  readonly token: string | null;
  /** A token that is valid only for waiting for an event. */
  readonly waitToken?: string | undefined;
  readonly readOnly: boolean;
}

export interface Refusal {
  readonly status: 401 | 403 | 415;
  readonly code:
    /** The request lacks a valid token. Send `Authorization: Bearer <token>` or `Strandline-Token: <token>`. */
    | 'ADMIN_TOKEN'
    /** The wait token was sent to another route. Send the admin token. */
    | 'ADMIN_TOKEN_SCOPE'
    /** The request came from a page of another origin. Use the console, or a client that is not a browser. */
    | 'ADMIN_ORIGIN'
    /** The server was started with `--admin-read-only`. Use the command line, or restart without that flag. */
    | 'ADMIN_READ_ONLY'
    /** A change was not sent as JSON. Send `Content-Type: application/json`. */
    | 'ADMIN_CONTENT_TYPE';
  readonly problem: string;
  readonly remedy: string;
}

/** A header cannot carry other characters unchanged, and clients may trim spaces. */
const TOKEN = /^[\x21-\x7e]+$/;

const WAIT_PATH = /^\/api\/v1\/pipelines\/[^/]+\/wait$/;

/** Throws `ADMIN_CONFIG` if a token cannot be sent in a header, or the two are equal. */
export function checkTokens(tokens: {
  readonly admin: string | undefined;
  readonly wait: string | undefined;
}): void {
  const remedy = 'Use printable ASCII without spaces. To generate a token: openssl rand -hex 32';
  for (const [name, token] of Object.entries(tokens))
    if (token !== undefined && !TOKEN.test(token))
      throw new AdminError(
        'ADMIN_CONFIG',
        `The ${name} token is empty or contains a character that is not allowed.`,
        remedy,
      );
  if (tokens.wait !== undefined && tokens.wait === tokens.admin)
    throw new AdminError(
      'ADMIN_CONFIG',
      'The wait token is the same as the admin token.',
      `Give each its own. ${remedy}`,
    );
}

/**
 * Returns the reason to refuse a request, or null if it is allowed.
 *
 * - Every request needs a token, because any local user can connect to a loopback address. Any host name will do, such as a
 *   proxy's: a page that reaches the server by DNS rebinding does not have the token.
 * - Cross-site requests are refused, including reads. The other site could not see the response, but a read has a cost:
 *   the live stream has a limited number of clients, and the doctor opens database connections.
 * - A change must have a JSON body, which an HTML form on another site cannot send.
 */
export function refusalOf(caller: Caller, { token, waitToken, readOnly }: AccessRules): Refusal | null {
  if (waitToken !== undefined && isToken(caller, waitToken)) {
    if (caller.method !== 'GET' || !WAIT_PATH.test(caller.path)) return ONLY_WAIT;
  } else if (token === null || !isToken(caller, token))
    return hasHostLogin(caller) ? { ...NO_TOKEN, status: 403 } : NO_TOKEN;
  if (isCrossSite(caller)) return OTHER_ORIGIN;
  if (caller.method === 'GET' || caller.method === 'HEAD') return null;
  if (readOnly) return READ_ONLY;
  return /^application\/json(?:;|$)/i.test(caller.contentType ?? '') ? null : NOT_JSON;
}

/**
 * Whether the browser reports that another site sent the request. `none` means that the user navigated directly.
 * `same-origin` is trusted without comparing hosts, because a proxy may have rewritten the host.
 *
 * Over plain HTTP, browsers send `Sec-Fetch-Site` only to loopback addresses. If a proxy then rewrites the host or drops its port, the
 * console's changes are known by `Strandline-Origin`. Another origin's script cannot add a header, because no preflight request is
 * granted.
 */
function isCrossSite({ origin, pageOrigin, site, host }: Caller): boolean {
  if (site !== null) return site !== 'same-origin' && site !== 'none';
  return origin !== null && !isOwn(origin, host) && origin !== pageOrigin;
}

/** A 401 would make the browser forget the host's password, and ask for it again. */
function hasHostLogin({ site, authorization }: Caller): boolean {
  return site !== null && /^Basic /i.test(authorization ?? '');
}

/** Compares in constant time. */
function isToken(caller: Caller, token: string): boolean {
  const given = caller.token ?? /^Bearer +(\S+)$/i.exec(caller.authorization ?? '')?.[1];
  if (given === undefined) return false;
  const digest = (text: string): Buffer => createHash('sha256').update(text).digest();
  return timingSafeEqual(digest(given), digest(token));
}

function isOwn(origin: string, host: string | null): boolean {
  try {
    return new URL(origin).host === host;
  } catch {
    return false;
  }
}

const NO_TOKEN: Refusal = {
  status: 401,
  code: 'ADMIN_TOKEN',
  problem: 'The token is missing or wrong.',
  remedy:
    'Send the value of STRANDLINE_ADMIN_TOKEN as Authorization: Bearer <token>, or in the header Strandline-Token. To wait for an event, STRANDLINE_WAIT_TOKEN is enough.',
};
const ONLY_WAIT: Refusal = {
  status: 403,
  code: 'ADMIN_TOKEN_SCOPE',
  problem: 'This token is valid only for GET /api/v1/pipelines/{pipeline}/wait.',
  remedy: 'Send the value of STRANDLINE_ADMIN_TOKEN instead.',
};
const OTHER_ORIGIN: Refusal = {
  status: 403,
  code: 'ADMIN_ORIGIN',
  problem: 'Cross-origin requests are not allowed.',
  remedy: 'Use the console of this server, or a client other than a browser.',
};
const READ_ONLY: Refusal = {
  status: 403,
  code: 'ADMIN_READ_ONLY',
  problem: 'This server is read-only: it was started with --admin-read-only.',
  remedy: 'Use the strandline command, or restart the process without that flag.',
};
const NOT_JSON: Refusal = {
  status: 415,
  code: 'ADMIN_CONTENT_TYPE',
  problem: 'A request that changes state must have a JSON body.',
  remedy: 'Send the header content-type: application/json, and {} if the route has no fields.',
};
