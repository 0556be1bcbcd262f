import { readdirSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { expectFirstPipeline } from './package/first-pipeline.js';
import { INSTALL_TIMEOUT, Project, root } from './package/project.js';
import { packedTarballs } from './package/tarballs.js';

test(
  'a git install has the code of the tarball and delivers an outbox',
  { timeout: INSTALL_TIMEOUT },
  async () => {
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

    // The checkout's build cache saves compiling the same sources again.
    const lookups = await project.npmInstall([`git+${pathToFileURL(repository).href}`], {
      TURBO_CACHE_DIR: path.join(root, '.turbo', 'cache'),
    });
    expect(lookups.join()).toContain('mysql2');
    expect(lookups.join()).not.toContain('strandline');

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
