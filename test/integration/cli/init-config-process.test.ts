import { writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { readInChild, type Reading } from '../../../packages/cli/src/init/read-in-child.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

describe('a config in its own process', { timeout: 60_000 }, () => {
  const PIPELINE =
    "export default { name: 'orders', start() {}, stop() {}, status() {}, erase() {}, finished: null };";
  async function read(code: string, timeout?: number): Promise<Reading> {
    await using folder = new CommandFolder();
    writeFileSync(folder.file(CONFIG), `${code}\n${PIPELINE}`);
    return await readInChild(folder.file(CONFIG), {}, timeout);
  }

  test.each([
    ['process.exit(0);', 'code 0'],
    [
      "process.kill(process.pid, 'SIGTERM'); await new Promise(() => setInterval(() => {}, 1000));",
      'SIGTERM',
    ],
    ["throw new Error('no application here');", 'no application here'],
    ['await new Promise(() => {});', 'code 13'],
  ])('is reported as unreadable after %s', async (code, problem) => {
    expect(await read(code)).toEqual({ problem: expect.stringContaining(problem) as string });
  });

  test('is ended if it never finishes loading', async () => {
    expect(await read('for (;;);', 500)).toEqual({ problem: 'It was still loading after 0.5 seconds.' });
  });

  test('is read despite background errors, messages and open handles', async () => {
    const code = `Promise.reject(new Error('rejected'));
      setImmediate(() => process.stdin.emit('error', new Error('emitted')));
      process.send?.('ready');
      process.on('SIGTERM', () => {});
      setInterval(() => {}, 1000);
      await new Promise((resolve) => setImmediate(resolve));`;
    expect(await read(code)).toEqual({ pipelines: [] });
  });
});
