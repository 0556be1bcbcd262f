import { mkdirSync, readdirSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { NpmPackages } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { blocksOf, commandsOf, DocShell } from './package/doc-shell.js';
import { expectFirstPipeline } from './package/first-pipeline.js';
import { INSTALL_TIMEOUT, Project, root } from './package/project.js';
import { packedTarballs } from './package/tarballs.js';

const releasesOfNpm = new NpmPackages({
  source: path.join(import.meta.dirname, 'package', 'npm'),
  cache: path.join(root, '.cache', 'npm-releases'),
});

/** Types the commands of docs/installing.md, and returns the registry paths that npm has looked up. */
async function installFromGit(project: Project, npm: string, repository: string): Promise<string> {
  await releasesOfNpm.install();
  mkdirSync(project.file('bin'));
  const cli = path.join(await releasesOfNpm.directory(), 'node_modules', npm, 'bin', 'npm-cli.js');
  symlinkSync(cli, project.file('bin/npm'));
  const shell = new DocShell(project, '.');
  await shell.run('export PATH="$PWD/bin:$PATH" npm_config_prefer_offline=true npm_config_loglevel=http');
  // The checkout's build cache saves compiling the same sources again.
  await shell.run(`export TURBO_CACHE_DIR='${path.join(root, '.turbo', 'cache')}'`);
  expect(`npm${(await shell.run('npm --version')).stdout}`).toMatch(`${npm}.`);
  let log = '';
  for (const command of commandsOf(blocksOf('docs/installing.md', 'From git')))
    log += (await shell.run(command.replace('file:///path/to/strandline', pathToFileURL(repository).href)))
      .stderr;
  return (log.match(/https?:\/\/\S+/g) ?? []).map((url) => new URL(url).pathname).join();
}

test.each(['npm11', 'npm12'])(
  'a git install with %s has the code of the tarball and delivers an outbox',
  { timeout: INSTALL_TIMEOUT },
  async (npm) => {
    await using project = new Project();
    // A repository of the working tree, so that uncommitted changes are tested too.
    const repository = project.file('strandline.git');
    const git = [
      '-C',
      root,
      `--git-dir=${repository}`,
      '--work-tree=.',
      '-c',
      'user.name=test',
      '-c',
      'user.email=',
    ];
    await project.run('git', ['init', '--bare', repository]);
    await project.run('git', [...git, 'add', '--all']);
    await project.run('git', [
      ...git,
      'commit',
      '--quiet',
      '--no-gpg-sign',
      '--no-verify',
      '--message=Snapshot',
    ]);

    const lookups = await installFromGit(project, npm, repository);
    expect(lookups).toContain('mysql2');
    expect(lookups).not.toContain('strandline');

    const [tarball = ''] = await packedTarballs();
    await project.run('tar', ['-xzf', tarball]);
    const files = (folder: string): string[] =>
      readdirSync(project.file(`${folder}/packages`), { recursive: true, encoding: 'utf8' });
    const installed = new Set(files('node_modules/strandline'));
    // A checkout may still have an earlier build of the console, and the bundler divides the CommonJS build differently there.
    expect(
      files('package').filter(
        (file) => !installed.has(file) && !/\/dist\/(console\/(?!files\.js)|commonjs\/chunk-)/.test(file),
      ),
    ).toEqual([]);
    const entries = [...installed].filter((file) => /^strandline\/dist\/\w+\.cjs$/.test(file));
    const requires = entries.map((file) => `require('./node_modules/strandline/packages/${file}');`);
    expect(entries).toContain('strandline/dist/testing.cjs');
    await project.run(process.execPath, ['-e', requires.join('')]);
    await expectFirstPipeline(project);
  },
);
