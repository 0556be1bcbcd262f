import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { env } from '../../src/config/environment.js';

let folder = '';
beforeEach(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'strandline-env-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(folder, { recursive: true });
});

describe('env', () => {
  test('reads the variable, or else the file that its _FILE variable names', () => {
    const file = path.join(folder, 'secret');
    writeFileSync(file, 'from a file \n');
    vi.stubEnv('STRANDLINE_SECRET_FILE', file);
    expect(env('STRANDLINE_SECRET')).toBe('from a file ');
    vi.stubEnv('STRANDLINE_SECRET', 'set');
    expect(env('STRANDLINE_SECRET')).toBe('set');
  });

  test.each([
    ['a byte order mark', '\uFEFFs3cret'],
    ['CR', 's3cret\r'],
    ['CRLF and blank lines', ' \r\ns3cret\r\n\t\r\n\r\n'],
  ])('reads a secret file with %s', (_, content) => {
    writeFileSync(path.join(folder, 'secret'), content);
    vi.stubEnv('STRANDLINE_SECRET_FILE', path.join(folder, 'secret'));
    expect(env('STRANDLINE_SECRET')).toBe('s3cret');
  });

  test('names the missing variable, and uses a fallback only if one is given', () => {
    vi.stubEnv('STRANDLINE_SECRET', '');
    expect(() => env('STRANDLINE_SECRET')).toThrow(/STRANDLINE_SECRET is not set/);
    expect(env('STRANDLINE_SECRET', 'else')).toBe('else');
    vi.stubEnv('STRANDLINE_SECRET_FILE', path.join(folder, 'none'));
    expect(() => env('STRANDLINE_SECRET', 'else')).toThrow(/cannot be read/);
  });
});
