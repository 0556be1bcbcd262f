import { X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { z } from 'zod';
import type { TlsSettings } from './connector.js';

/** Certificates and keys are PEM text. `env('HOOK_CA')` reads the file that `HOOK_CA_FILE` names. */
export interface WebhookTlsOptions {
  /** The certificate authorities to trust instead of Node's, as PEM text. */
  readonly ca?: string | readonly string[];
  /** The client certificate and its chain as PEM text, for mutual TLS. */
  readonly cert?: string;
  /** The client certificate's key, as PEM text. */
  readonly key?: string;
  /** The passphrase of `key`. */
  readonly passphrase?: string;
  /** The name to verify in the receiver's certificate. Default: the URL's host. */
  readonly servername?: string;
  /** Accepts any certificate, which allows interception. For testing only. */
  readonly insecure?: boolean;
}

const PEM =
  'must be given as PEM text; to read a file, take the value from a variable NAME, and put the path in NAME_FILE';
const pem = z.string(PEM).includes('-----BEGIN ', PEM);

const fields = z.strictObject({
  ca: z.union([pem, z.array(pem).min(1)], PEM).optional(),
  cert: pem.optional(),
  key: pem.optional(),
  passphrase: z.string().optional(),
  servername: z.string().min(1).optional(),
  insecure: z.boolean().optional(),
});

export const tlsSettings = fields.transform(({ insecure, ...given }, context): TlsSettings => {
  const settings = Object.fromEntries(Object.entries(given).filter(([, text]) => text !== undefined));
  const reason = whyNotUsable(settings, given);
  if (reason === null) return insecure === true ? { ...settings, rejectUnauthorized: false } : settings;
  context.addIssue({ code: 'custom', message: reason });
  return z.NEVER;
});

function whyNotUsable(
  settings: TlsSettings,
  { cert, key }: { cert?: unknown; key?: unknown },
): string | null {
  if ((cert === undefined) !== (key === undefined)) return 'must have cert and key, or neither';
  try {
    // createSecureContext accepts any text as a CA, and then trusts no certificate.
    for (const text of [settings.ca ?? []].flat()) new X509Certificate(text);
    createSecureContext(settings);
    return null;
  } catch (error) {
    const { code } = error as { code?: unknown };
    return `has an unusable certificate or key (${typeof code === 'string' ? code : 'not readable'})`;
  }
}
