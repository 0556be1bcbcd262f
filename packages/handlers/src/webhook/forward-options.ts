import { z } from 'zod';
import { whyNotHeaderName } from './headers.js';

/** A list of names, or a map from each name to the HTTP header that carries it. */
type ForwardedNames = readonly string[] | Readonly<Record<string, string>>;

/** The event's headers and columns that the receiver gets. */
export interface WebhookForwardOptions {
  /** Members of `event.headers`: a list, or a map to HTTP names such as `{ tenant: 'x-tenant' }`. One that an event lacks is left out. */
  readonly headers?: ForwardedNames;
  /** Members of `event.columns`, which the source lists in `outbox.columns`. NULL is left out. */
  readonly columns?: ForwardedNames;
}

export interface ForwardedField {
  readonly name: string;
  /** The HTTP header, in lower case. */
  readonly header: string;
}

export type ForwardedFields = Readonly<Record<'headers' | 'columns', readonly ForwardedField[]>>;

const name = z.string().min(1);

const fields = z
  .union([z.array(name), z.record(name, name)], {
    error: "must be a list of names such as ['tenant'], or a map such as { tenant: 'x-tenant' }",
  })
  .transform((given): ForwardedField[] =>
    Array.isArray(given)
      ? given.map((each) => ({ name: each, header: each.toLowerCase() }))
      : Object.entries(given).map(([each, header]) => ({ name: each, header: header.toLowerCase() })),
  )
  .default([]);

export const forwardSchema = z.strictObject({ headers: fields, columns: fields });

/**
 * Returns the reason why the fields cannot be sent as HTTP headers, or null if they can. A row must not replace a
 * configured header such as `authorization`, nor change how the body is read.
 */
export function whyNotForwardable(
  forward: ForwardedFields,
  configured: Readonly<Record<string, string>>,
): string | null {
  const used = new Set(Object.keys(configured));
  for (const { header } of [...forward.headers, ...forward.columns]) {
    const reason = whyNotHeaderName(header);
    if (reason !== null) return reason;
    if (/^(content-.*|user-agent)$/.test(header)) return `must not set the reserved header ${header}`;
    if (used.has(header)) return `sets the header ${header}, which is already set in headers or forward`;
    used.add(header);
  }
  return null;
}
