import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { ORMS } from '../../packages/handlers/src/inbox/orms/libraries/recognize.js';
import { readPage, root } from './pages.js';

/** Installed beside the ORMs, and not listed: drivers, and packages that share the version of a listed one. */
const UNLISTED = /^(pg|mysql2|prisma|@prisma\/adapter-.*|@mikro-orm\/(mysql|postgresql))$/;

/** As `name@version`. An alias counts as a further version of the package that it names. */
function installedIn(set: string): string[] {
  const file = path.join(root, 'test/integration/orms/outbox-libraries', set, 'package.json');
  const { dependencies } = JSON.parse(readFileSync(file, 'utf8')) as { dependencies: Record<string, string> };
  return Object.entries(dependencies)
    .filter(([name]) => !UNLISTED.test(name))
    .map(([name, version]) => /^npm:(.*)/.exec(version)?.[1] ?? `${name}@${version}`);
}

function listedUnder(heading: string): string[] {
  const tables = readPage('docs/reference/limits.md').tokens.filter((token) => token.type === 'table');
  return tables.flatMap(({ header, rows }) => {
    const column = header.findIndex(({ text }) => text === heading);
    return rows.flatMap((row) => {
      const name = row[1]?.text.replaceAll('`', '') ?? '';
      return row[column]?.text.split(', ').map((version) => `${name}@${version}`) ?? [];
    });
  });
}

test.each([
  ['oldest', 'Oldest tested'],
  ['newest', 'Newest tested'],
])('limits.md lists the %s releases of the ORMs that the long suite installs', (set, heading) => {
  expect(listedUnder(heading).toSorted()).toEqual(installedIn(set).toSorted());
});

test("the inbox's warnings name those releases", () => {
  const installed = [installedIn('oldest'), installedIn('newest')];
  const untested = ORMS.filter((orm) => !UNLISTED.test(orm.package)).flatMap((orm) =>
    orm.tested
      .map((version) => `${orm.package}@${version}`)
      .filter((name, end) => !installed[end]?.includes(name)),
  );
  expect(untested).toEqual([]);
});
