import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { programOf } from '../src/command-kit/invocation.js';

const project = mkdtempSync(path.join(tmpdir(), 'invocation-'));
const bin = path.join(project, 'node_modules', '.bin');
mkdirSync(bin, { recursive: true });
writeFileSync(path.join(bin, 'strandline'), '');
afterAll(() => {
  rmSync(project, { recursive: true });
});

test.each([
  ['npx', { PATH: bin, npm_config_user_agent: 'npm/11' }, 'npx strandline'],
  ['its path', { PATH: project }, 'npx strandline'],
  ["the shell's own PATH", { PATH: bin }, 'strandline'],
])('a command that was started by %s prints one that the same shell finds', (_, env, expected) => {
  const argv = ['node', path.join(bin, 'strandline')];
  expect(programOf({ argv, env, versions: process.versions })).toBe(expected);
});
