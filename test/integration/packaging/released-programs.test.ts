import { cpSync, readdirSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { startMysql } from '@strandline/servers';
import { testDatabase, uniqueName } from '@strandline/test-kit';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { PROGRAMS, PROGRAMS_FOLDER } from '../../surface/src/programs.ts';
import { INSTALL_TIMEOUT, Project, root } from './package/project.js';
import { copyInstallation } from './package/tarballs.js';

/** The folders in which each major version of TypeScript is installed. */
const COMPILERS = { 5: path.join(root, 'test', 'surface'), 7: root };

interface Manifest {
  readonly scripts: { readonly test: string };
  readonly devDependencies?: { readonly typescript: keyof typeof COMPILERS };
}

let project: Project;

beforeAll(async () => {
  project = new Project();
  // Shows that a program works on its own release: see test/surface/README.md.
  const other = process.env['RELEASE_MODULES'];
  if (other === undefined) await copyInstallation(project);
  else symlinkSync(path.resolve(other), project.file('node_modules'));
  cpSync(PROGRAMS_FOLDER, project.path, {
    recursive: true,
    filter: (file) => file !== path.join(PROGRAMS_FOLDER, 'tsconfig.json'),
  });
}, INSTALL_TIMEOUT);
afterAll(() => project[Symbol.asyncDispose]());

test.each(PROGRAMS)('the program %s works as on its release', async (name) => {
  const { scripts, devDependencies } = JSON.parse(project.read(`${name}/package.json`)) as Manifest;
  const uses = (variable: string): boolean =>
    readdirSync(project.file(name)).some((file) => project.read(`${name}/${file}`).includes(variable));
  await using postgres = uses('POSTGRES_URL') ? await testDatabase() : null;
  // On the shared server, a replay from `earliest` would read the binlog of every other test.
  await using mysql = uses('MYSQL_URL') ? await startMysql({ exclusive: true }) : null;
  const compiler = path.join(
    COMPILERS[devDependencies?.typescript ?? 7],
    'node_modules',
    'typescript',
    'bin',
  );

  const { stdout, stderr } = await project.run('sh', ['-c', `cd ${name} && ${scripts.test}`], {
    PATH: [compiler, path.dirname(project.strandline), process.env['PATH']].join(path.delimiter),
    PIPELINE: uniqueName(),
    POSTGRES_URL: postgres?.url ?? '',
    MYSQL_URL: (await mysql?.createDatabase('shop')) ?? '',
  });

  expect(stdout, stderr).toBe(project.read(`${name}/expected.txt`));
});
