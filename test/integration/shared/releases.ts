import { copyFileSync, existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs';
import path from 'node:path';
import { exclusively } from '../../../infra/servers/src/process/exclusive.ts';
import { Project, root } from '../packaging/package/project.js';
import { copyInstallation } from '../packaging/package/tarballs.js';

export type Release = 'current' | '0.7.0';

const COMMIT_OF_0_7_0 = '3493b3be';

/** Installs each release from its tarballs when a test first needs it. The tests of a file share the installation. */
export class Releases implements AsyncDisposable {
  readonly #projects: Project[] = [];
  readonly #modules = new Map<Release, Promise<string>>();

  /** The `node_modules` of a project that has installed the release. */
  modules(release: Release): Promise<string> {
    const modules = this.#modules.get(release) ?? this.#install(release);
    this.#modules.set(release, modules);
    return modules;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const project of this.#projects) await project[Symbol.asyncDispose]();
  }

  async #install(release: Release): Promise<string> {
    const other = process.env['RELEASE_MODULES'];
    if (release === 'current' && other !== undefined) return path.resolve(other);
    const project = new Project();
    this.#projects.push(project);
    if (release === 'current') await copyInstallation(project);
    else await project.npmInstall(await tarballsOf(COMMIT_OF_0_7_0));
    return project.file('node_modules');
  }
}

/** Builds and packs a commit of this repository. That takes minutes, so the tarballs are kept. */
async function tarballsOf(commit: string): Promise<string[]> {
  const folder = path.join(root, '.cache', 'releases', commit);
  mkdirSync(path.dirname(folder), { recursive: true });
  await exclusively(`${folder}.lock`, async () => {
    if (existsSync(folder)) return;
    await using checkout = new Project();
    await checkout.run('git', ['-C', root, 'archive', '--output', checkout.file('source.tar'), commit]);
    await checkout.run('tar', ['-xf', 'source.tar']);
    await checkout.run('npm', ['run', 'package'], { npm_config_prefer_offline: 'true' });
    const partial = `${folder}.partial`;
    mkdirSync(partial, { recursive: true });
    for (const file of readdirSync(checkout.file('release')))
      copyFileSync(checkout.file(`release/${file}`), path.join(partial, file));
    renameSync(partial, folder);
  });
  return readdirSync(folder).map((file) => path.join(folder, file));
}
