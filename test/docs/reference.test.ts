import { readFileSync } from 'node:fs';
import path from 'node:path';
import { beforeAll, expect, test, vi } from 'vitest';
import { SourceTypes } from '../surface/src/source-types.ts';
import { root } from './pages.js';
import { adminApiPage } from './reference/admin-api.js';
import { cliPage } from './reference/cli.js';
import { configurationPage, ENTRIES } from './reference/configuration.js';
import { doctorPage } from './reference/doctor.js';
import { errorsPage } from './reference/errors.js';
import { metricsPage } from './reference/metrics.js';
import { OptionTables } from './reference/options.js';
import { readSources } from './reference/sources.js';

let types: SourceTypes;
let sources: string[];

beforeAll(() => {
  types = new SourceTypes(root, ENTRIES);
  sources = readSources();
});

test.each<[string, () => string | Promise<string>]>([
  ['configuration', () => configurationPage(types)],
  ['errors', () => errorsPage(sources)],
  ['doctor', () => doctorPage(sources)],
  ['metrics', () => metricsPage(types)],
  ['cli', cliPage],
  ['admin-api', adminApiPage],
])('docs/reference/%s.md is what `npm run docs` writes', async (name, generate) => {
  await expect(await generate()).toMatchFileSnapshot(path.join(root, 'docs/reference', `${name}.md`));
});

test('the page of errors has every released code', () => {
  const released = readFileSync(path.join(root, 'test/surface/report/error-codes.txt'), 'utf8');
  const page = errorsPage(sources);
  expect(released.match(/\w+/g)?.filter((code) => !page.includes(`\n| \`${code}\` |`))).toEqual([]);
});

test('an error code or a check without a comment is refused', () => {
  const union = "/** The codes. */\ntype PgErrorCode =\n  /** Known. */\n  | 'PG_KNOWN'\n  | 'PG_NEW';";
  expect(() => errorsPage([union])).toThrow(/line above: PG_NEW$/);
  expect(() => doctorPage(["/** A list. */\nconst CHECKS = [\n  { check: 'redis-new' },"])).toThrow(
    'redis-new',
  );
  expect(() => doctorPage(["const NEW: FeatureGroup = {\n  name: 'new',"])).toThrow('new-tables');
});

test('a function whose options no section lists is refused', () => {
  const functions = new Map([['relayNew', types.membersOf('StateMessage')]]);
  vi.spyOn(types, 'optionsOfFunctions').mockReturnValueOnce(functions);
  expect(() => configurationPage(types)).toThrow('has the options of: relayNew');
});

test('an option without a comment is refused', () => {
  const tables = new OptionTables(types, [{ heading: '## listen', types: ['StateMessage'] }]);
  expect(() => tables.blocks()).toThrow('Write a doc comment on: state (StateMessage)');
});

test('an option that no topic of its section names is refused', () => {
  const section = {
    heading: '## groups',
    types: ['GroupsOptions'],
    topics: { Common: ['by', 'concurrency'] },
  };
  expect(() => new OptionTables(types, [section]).blocks()).toThrow('Choose a topic for: rateLimit');
});
