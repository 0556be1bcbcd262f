import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readDotenv } from '../src/config/dotenv.js';

test('--dotenv names a URL that the environment overrides, without its values', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'strandline-dotenv-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  const file = path.join(folder, '.env');
  writeFileSync(file, 'SHOP_URL=postgres://db/staging\nCACHE_URL=redis://cache\nSHOP_LEVEL=info\n');
  vi.stubEnv('SHOP_URL', 'postgres://db/production')
    .stubEnv('CACHE_URL', 'redis://cache')
    .stubEnv('SHOP_LEVEL', 'debug');

  const write = vi.fn();
  readDotenv(file, { stderr: { write } });

  expect(write.mock.calls).toEqual([[expect.stringContaining('ignoring SHOP_URL of')]]);
  expect(write.mock.calls.join()).not.toContain('://');
  expect(process.env['SHOP_URL']).toBe('postgres://db/production');
});
