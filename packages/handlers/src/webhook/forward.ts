import type { OutboxEvent } from '@strandline/core';
import { headerText } from '../event-headers.js';
import { WebhookError, WebhookRefusedError } from './errors.js';
import type { ForwardedField, ForwardedFields } from './forward-options.js';
import { readableHeaderText } from './headers.js';

/** Characters of all forwarded HTTP headers. Servers commonly accept 8 KiB of headers in total. */
const MAX_FORWARDED_LENGTH = 2_048;

interface Value extends ForwardedField {
  readonly text: string;
}

/** The forwarded values of one event, as text. Null stands for a group that is not configured. */
export type Forwarded = Readonly<Record<'headers' | 'columns', readonly Value[] | null>>;

export const NOTHING_FORWARDED: Forwarded = { headers: null, columns: null };

/** @throws `WEBHOOK_FORWARD`. An event is never sent without a value that it has, such as its tenant. */
export function forwardedOf(event: OutboxEvent, { headers, columns }: ForwardedFields): Forwarded {
  if (headers.length + columns.length === 0) return NOTHING_FORWARDED;
  return {
    headers: valuesOf(headers, (name) => headerOf(event, name)),
    columns: valuesOf(columns, (name) => columnOf(event, name)),
  };
}

/** The members `headers` and `columns` of the envelope. */
export function envelopeMembers(values: readonly Value[] | null): Record<string, string> | undefined {
  return values === null ? undefined : Object.fromEntries(values.map(({ name, text }) => [name, text]));
}

/** @throws WebhookRefusedError `WEBHOOK_FORWARD` when they are too large */
export function httpHeadersOf({ headers, columns }: Forwarded, id: string): Record<string, string> | null {
  if (headers === null && columns === null) return null;
  const values = [...(headers ?? []), ...(columns ?? [])];
  const entries = values.map(({ header, text }) => [header, readableHeaderText(text)] as const);
  const size = entries.reduce((sum, [header, text]) => sum + header.length + text.length, 0);
  if (size <= MAX_FORWARDED_LENGTH) return Object.fromEntries(entries);
  throw new WebhookRefusedError(
    'WEBHOOK_FORWARD',
    `The forwarded headers of event ${JSON.stringify(id)} have ${String(size)} characters; the limit is ${String(MAX_FORWARDED_LENGTH)}.`,
    'Remove the large value from forward, or send batches, which have the values in the body only (docs/guides/webhooks.md#batches).',
  );
}

function valuesOf(fields: readonly ForwardedField[], read: (name: string) => string | null): Value[] | null {
  if (fields.length === 0) return null;
  return fields.flatMap(({ name, header }) => {
    const text = read(name);
    return text === null ? [] : [{ name, header, text }];
  });
}

/** The parser's error is left out, because it quotes the text. */
function headerOf(event: OutboxEvent, name: string): string | null {
  try {
    // `headerText` would take unreadable headers for none, and the event would go out without its tenant.
    return name in event.headers ? headerText(event, name) : null;
  } catch {
    throw new WebhookRefusedError(
      'WEBHOOK_FORWARD',
      `The headers of event ${JSON.stringify(event.id)} are not a JSON object, so they cannot be forwarded.`,
      'Correct the application that writes them, or remove forward.headers.',
    );
  }
}

function columnOf({ columns, position, key }: OutboxEvent, name: string): string | null {
  if (Object.hasOwn(columns, name)) return columns[name] ?? null;
  throw new WebhookError(
    'WEBHOOK_FORWARD',
    `forward.columns names ${JSON.stringify(name)}, but the event has no such column.`,
    "Add it to the source's outbox.columns, or remove it from forward.columns.",
    { position, key },
  );
}
