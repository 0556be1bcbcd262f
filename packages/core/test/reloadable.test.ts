import { expect, test } from 'vitest';
import { registerReloadable, reloadable, reloadableOptions } from '../src/config/reloadable.js';

test('keeps the last version while the file is empty or missing', () => {
  const versions = ['second', '', null, 'third'];
  registerReloadable('reloadable 1', () => {
    const version = versions.shift();
    if (typeof version !== 'string') throw new Error('ENOENT');
    return version;
  });
  const read = reloadable('reloadable 1');
  expect([read(), read(), read(), read()]).toEqual(['second', 'second', 'second', 'third']);
});

test('two files with the same content rotate separately', () => {
  const readers = ['a', 'b'].map((next) => {
    registerReloadable('reloadable 2', () => next);
    return reloadable('reloadable 2');
  });
  expect(readers.map((read) => read())).toEqual(['a', 'b']);
});

test('a user and a database named like the password keep their names', () => {
  const same = 'reloadable 3';
  registerReloadable(same, () => 'new');
  const options = { user: same, password: same, database: same };
  expect(reloadableOptions(options)()).toEqual({ ...options, password: 'new' });
});
