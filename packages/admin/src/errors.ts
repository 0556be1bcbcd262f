import { StrandlineError } from '@strandline/core';

/** Every code that this package raises. Those of refused requests are in `guard/access.ts`. */
export type AdminErrorCode =
  /** The admin address or token is invalid. Use a port or `host:port`, and a token of printable ASCII. */
  | 'ADMIN_CONFIG'
  /** The address is in use, not local, or not permitted. Choose another address. */
  | 'ADMIN_LISTEN'
  /** The query or body is invalid. Compare it with `/api/v1/openapi.json`. */
  | 'ADMIN_REQUEST'
  /** The request body exceeds 1 MiB. Send a smaller one. */
  | 'ADMIN_TOO_LARGE'
  /** The request timed out. A change may still take effect. Check `/api/v1/audit` before repeating it. */
  | 'ADMIN_LATE'
  /** The route, pipeline, dead letter, bookmark or replay does not exist. Check the name or id. */
  | 'ADMIN_NOT_FOUND';

export class AdminError extends StrandlineError<AdminErrorCode> {
  override readonly name = 'AdminError';
}
