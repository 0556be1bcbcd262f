import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { beforeAll, describe, expect, test } from 'vitest';
import { EXEMPTIONS } from '../src/exemptions.js';
import type { Figures } from '../src/figures.js';
import { simulate } from './simulate.js';

const root = path.resolve(import.meta.dirname, '..', '..', '..');
const main = path.resolve(import.meta.dirname, '..', 'dist', 'exemptions-main.js');

let played: Record<string, Record<'granted' | 'withdrawn', Figures>>;
beforeAll(async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [main]);
  played = JSON.parse(stdout) as typeof played;
}, 240_000);

describe.each(Object.entries(EXEMPTIONS))('%s', (name, { page, sentence }) => {
  test('the manual states its limit', () => {
    expect(readFileSync(path.join(root, page), 'utf8')).toContain(sentence);
  });

  test('its schedule passes with it, and fails without it', () => {
    expect(played[name]?.granted).toMatchObject({ runs: 1, broken: [] });
    expect(
      played[name]?.withdrawn.broken,
      `Find another schedule with "npm run simulate -- --without ${name}", or delete the exemption`,
    ).toHaveLength(1);
  });
});

test('a schedule is counted only if it needs the exemption', { timeout: 240_000 }, async () => {
  const { excused, undecided } = await simulate('delivery', '--found', '--exemptions');
  expect(undecided).toEqual({});
  // Some schedules resume at a checkpoint that takes nothing back.
  const { broken } = await simulate('delivery', '--found', '--without', 'resumeAtCheckpoint');
  expect(excused['resumeAtCheckpoint']).toBe(broken.length);
});
