import { once } from 'node:events';
import { Agent, get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { FaultError } from '../readers/check.js';
import { now } from '../readers/reading.js';
import { keyOfRow } from './rows.js';

export interface WaitSettings {
  /** Of the pipeline's wait route. */
  readonly url: string;
  readonly token: string;
  readonly keys: number;
  /** For each waiter, the ids of the rows that it waits for, one after the other. */
  readonly waiters: readonly (readonly number[])[];
}

/** The time at which each response was complete, by the row's id. */
export type Responses = ReadonlyMap<number, number>;

/** Holds a long poll for each waiter. Row 1 must have been delivered. Throws unless every answer is `delivered`. */
export async function waitOverHttp(settings: WaitSettings, ready: () => void): Promise<Responses> {
  const agent = new Agent({ keepAlive: true, maxFreeSockets: Infinity });
  const responses = new Map<number, number>();
  const wait = async (id: number, onSent?: () => void): Promise<void> => {
    const query = `key=${String(keyOfRow(id, settings.keys))}&id=${String(id)}&timeout=60s`;
    const request = get(`${settings.url}?${query}`, {
      agent,
      headers: { authorization: `Bearer ${settings.token}` },
    });
    if (onSent !== undefined) request.once('finish', onSent);
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    const body = await text(response);
    responses.set(id, now());
    if (body !== '{"state":"delivered"}')
      throw new FaultError(`The wait for row ${String(id)} gave ${body}.`);
  };
  const sent: Promise<void>[] = [];
  const waiting = settings.waiters.map(async (ids) => {
    let onSent: (() => void) | undefined;
    sent.push(new Promise((resolve) => (onSent = resolve)));
    for (const id of ids) await wait(id, onSent);
  });
  // The server answers this request after it has accepted the earlier ones.
  const accepted = Promise.all(sent).then(() => wait(1));
  await Promise.all([accepted.then(ready), ...waiting]);
  return responses;
}
