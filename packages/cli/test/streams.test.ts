import { expect, test } from 'vitest';
import { written, writtenToReader, type Output } from '../src/output/streams.js';

function failing(code: string): Output {
  return {
    write(_text, done) {
      done?.(Object.assign(new Error(code), { code }));
    },
  };
}

test('a closed pipe is no error', async () => {
  await expect(written(failing('EPIPE'), 'text')).resolves.toBeUndefined();
  await expect(writtenToReader(failing('EPIPE'), 'text')).resolves.toBe(false);
});

test('any other failure names its cause', async () => {
  await expect(written(failing('ENOSPC'), 'text')).rejects.toMatchObject({
    code: 'CLI_OUTPUT',
    message: expect.stringContaining('ENOSPC') as string,
  });
});
