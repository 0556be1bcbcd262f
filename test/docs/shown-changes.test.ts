import { expect, test } from 'vitest';
import { applyChanges } from './shown-changes.js';

const apply = (changes: string): string => applyChanges(`// file.ts\n${changes}`, 'a\n  b\nc\nc\n');

test.each([
  ['replaces a line', '-  b\n+  B', 'a\n  B\nc\nc\n'],
  ['adds a line after its context', ' a\n+x', 'a\nx\n  b\nc\nc\n'],
  ['puts a first change without context at the top', '+x\n…\n   b\n-c', 'x\na\n  b\nc\n'],
])("a guide's diff %s", (_, changes, result) => {
  expect(apply(changes)).toBe(result);
});

test.each([
  ['context that is not there', ' z\n+x', 'fit 0 places'],
  ['a removed line that is indented differently', '-b', 'fit 0 places'],
  ['lines that are not adjacent', ' a\n-c', 'fit 0 places'],
  ['a line that is there twice', '-c', 'fit 2 places'],
  ['a later change without context', '-a\n…\n+x', 'fit 4 places'],
  ['a line without a mark', 'a\n+x', 'neither'],
])("a guide's diff fails with %s", (_, changes, message) => {
  expect(() => apply(changes)).toThrow(message);
});
