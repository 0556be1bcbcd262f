import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { chooseConfigFile, isSameConfig } from '../../src/init/config-file.js';

function fileWith(name: string, text: string): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'strandline-init-'));
  onTestFinished(() => {
    rmSync(folder, { recursive: true });
  });
  writeFileSync(path.join(folder, name), text);
  return path.join(folder, name);
}

test('init finds the config in a directory that STRANDLINE_CONFIG names', () => {
  const file = fileWith('strandline.yaml', 'name: shop');
  vi.stubEnv('STRANDLINE_CONFIG', path.dirname(file));
  onTestFinished(() => {
    vi.unstubAllEnvs();
  });
  const chosen = chooseConfigFile({ start: 'now', role: 'strandline' });
  expect(chosen).toEqual({ name: file, isYaml: true, text: 'name: shop', isKept: true });
});

test.each([
  ["  // The key.\n  key: 'a',\n", "  // Another reason.\n  // And more.\n  key: 'a',\n", true],
  ['# The name.\nname: a\n\nonGap: repair\n', 'name: a\n\n# A gap.\nonGap: repair\n', true],
  ["  // prune: { keep: '7d' },\n", "  prune: { keep: '7d' },\n", false],
  ["url: 'http://a',\n", "url: 'http://b',\n", false],
])('whether %j and %j are the same config', (one, other, expected) => {
  expect(isSameConfig(one, other)).toBe(expected);
});
