import { expect, it, vi } from 'vitest';
import { webhook } from '../../src/webhook/index.js';
import { context, event, SECRET } from './fixtures.js';
import { TestReceiver } from './test-receiver.js';

it.each([{}, { connections: 2 }])(
  'replaces connections after a failure, at most every 5 s, and after a minute: %j',
  async (options) => {
    let now = 0;
    using _clock = vi.spyOn(performance, 'now').mockImplementation(() => now);
    await using receiver = await TestReceiver.listen();
    const handle = webhook({ url: receiver.url(), secret: SECRET, ...options });
    const connectionAt = async (time: number, status: number): Promise<number | undefined> => {
      now = time;
      // undici measures a connection's idle time by the same clock.
      receiver.react = (_, response) => response.writeHead(status, { 'keep-alive': 'timeout=600' }).end();
      await handle(event(), context()).catch(() => undefined);
      return receiver.received.at(-1)?.connection;
    };
    expect([await connectionAt(0, 204), await connectionAt(1, 503)]).toEqual([0, 0]);
    expect([await connectionAt(2, 404), await connectionAt(5_000, 204)]).toEqual([1, 1]);
    expect([await connectionAt(5_002, 204), await connectionAt(65_000, 204)]).toEqual([2, 2]);
    expect(await connectionAt(65_002, 204)).toBe(3);
    await handle.close();
    await expect.poll(() => receiver.ended).toBe(4);
  },
);
