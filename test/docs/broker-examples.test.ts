import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { readPage, root } from './pages.js';

const FOLDER = path.join(root, 'examples/brokers');
const FILES = readdirSync(FOLDER).filter((name) => /\.(mjs|sql)$/.test(name));

// The long suite runs the files, so a reader who pastes the guide gets what was tested.
test.each(FILES)('the guide to brokers links to %s, or has it as it is', (name) => {
  const page = readPage('docs/guides/brokers.md');
  const blocks = page.blocks.map(({ text }) => text);
  const block = blocks.find((text) => text.split('\n', 1).join().endsWith(` ${name}`));
  // The opening example has a simpler effect.mjs of its own.
  if (block === undefined || name === 'effect.mjs') expect(page.text).toContain(`/examples/brokers/${name})`);
  else expect(block.replace(/.*\n/, '')).toBe(readFileSync(path.join(FOLDER, name), 'utf8').trimEnd());
});
