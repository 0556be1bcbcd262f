import { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { hasPassword, SetupError, type Step } from '@strandline/source-kit/setup';
import { postgresLiteral } from '@strandline/sql';
import type pg from 'pg';
import { isNeon } from '../catalog/service.js';
import { scramVerifier } from './scram.js';

/**
 * How these steps write the new role's password on this connection. Neon passes it to its control plane, which refuses a hash. Every
 * other server gets only the hash, also after it has refused one: otherwise any server could obtain the password by refusing.
 *
 * Throws `SETUP_URL` if Neon would get the password over a network without TLS.
 */
export async function passwordLiteral(
  sql: pg.Client,
  steps: readonly Step[],
): Promise<(password: string) => string> {
  const setsPassword = steps.some((step) => step.by === null && hasPassword(step));
  if (!setsPassword || !(await isNeon(sql))) return (password) => postgresLiteral(scramVerifier(password));
  if (isPrivate(sql)) return postgresLiteral;
  throw new SetupError(
    'SETUP_URL',
    "Neon accepts a new role's password only in plain text, and this connection has no TLS. No role was created.",
    "Set sslmode=verify-full in the administrator's URL. Or create the role in the Neon console, and put its password in the pipeline's URL.",
  );
}

/** It goes by the socket, because a URL with sslmode=prefer or a host name does not tell. */
function isPrivate({ connection: { stream }, host }: pg.Client): boolean {
  const peer = stream instanceof Socket ? (stream.remoteAddress ?? '') : '';
  return stream instanceof TLSSocket || host.startsWith('/') || /^((::ffff:)?127\.|::1$)/.test(peer);
}
