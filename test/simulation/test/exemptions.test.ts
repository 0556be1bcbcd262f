import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { EXEMPTIONS } from '../src/exemptions.js';

const sources = path.resolve(import.meta.dirname, '..', 'src');
const root = path.resolve(sources, '..', '..', '..');
const oracles = readdirSync(sources, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .map((file) => readFileSync(path.join(sources, file), 'utf8'))
  .join('\n');

test.each(Object.entries(EXEMPTIONS))(
  'the manual states the limit of %s, and an oracle applies it',
  (name, { page, sentence }) => {
    expect(readFileSync(path.join(root, page), 'utf8')).toContain(sentence);
    expect(oracles).toMatch(new RegExp(`exempt\\(\\s*'${name}'`));
  },
);
