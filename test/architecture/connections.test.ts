import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { root, sourceFiles } from './imports.js';

const packages = path.join(root, 'packages');
const sources = readdirSync(packages)
  .flatMap((name) => sourceFiles(path.join(packages, name, 'src')))
  .map((file) => ({
    name: path.relative(packages, file),
    text: readFileSync(file, 'utf8').replaceAll(/^\s*(\/?\*|\/\/).*/gm, ''),
  }));

const outsideOwner = (pattern: RegExp) =>
  sources.flatMap(({ name, text }) =>
    !/^sql\/src\/(connect|owner)\//.test(name) && pattern.test(text) ? name : [],
  );

test('only the owner logs in to a database', () => {
  // A client that is only asked for its `database` and `user` does not connect.
  const logIn =
    /(?<!\{ database\b.*\} = )new (pg|driver)\.(Client|Pool)\((?!.*\)\.database)|\bcreate(Connection|Pool)\(|MysqlClient\.connect\(/;
  expect(sources.filter(({ text }) => logIn.test(text)).length).toBeGreaterThan(1);
  expect(outsideOwner(logIn)).toEqual([]);
});

test('each log library logs in at one place, with the settings of a session from the owner', () => {
  expect(outsideOwner(/new (ZongJi|LogicalReplicationService)\(/)).toEqual([
    'mysql/src/protocol/binlog-connection.ts',
    'postgres/src/protocol/replication-connection.ts',
  ]);
});

test('the settings of sessions are chosen at few places', () => {
  expect(
    outsideOwner(/([eE]ndpoint(\(\w+\))?|config\.connection|\bhost)\s*\.(open|connect)\(/).sort(),
  ).toEqual([
    'mysql/src/connection/connection.ts',
    'mysql/src/setup/session.ts',
    'postgres/src/connection/session-settings.ts',
    'postgres/src/diagnose/collect-facts.ts',
    'postgres/src/setup/session.ts',
    'stores/src/sql/database/mysql.ts',
    'stores/src/sql/database/postgres.ts',
  ]);
});
