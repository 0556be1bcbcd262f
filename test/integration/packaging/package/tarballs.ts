import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { packTarballs } from '../../../../infra/release/src/index.ts';
import { exclusively } from '../../../../infra/servers/src/process/exclusive.ts';
import { bundleVariable } from '../../../kit/src/programs.ts';
import { blocksOf, commandsOf, DocShell } from './doc-shell.js';
import { Project, root } from './project.js';

/** The file in which `installTarballs` leaves npm's log. */
export const INSTALL_LOG = 'install.log';

/** A folder that the first test file to ask for it fills, while the others wait. It is removed with the run's bundle. */
async function oncePerRun(name: string, fill: (folder: string) => Promise<unknown>): Promise<string> {
  const run = process.env[bundleVariable];
  if (run === undefined) throw new Error(`The global setup has not set ${bundleVariable}.`);
  const folder = path.join(run, name);
  await exclusively(`${folder}.lock`, async () => {
    if (existsSync(folder)) return;
    const partial = `${folder}.partial`;
    rmSync(partial, { recursive: true, force: true });
    mkdirSync(partial);
    await fill(partial);
    renameSync(partial, folder);
  });
  return folder;
}

const releaseFolder = (): Promise<string> => oncePerRun('release', (folder) => packTarballs(root, folder));

/** The paths of the tarballs: `strandline`, then `@strandline/outbox`. */
export async function packedTarballs(): Promise<string[]> {
  const folder = await releaseFolder();
  return readdirSync(folder)
    .toSorted()
    .map((file) => path.join(folder, file));
}

/** Types the commands of docs/installing.md. */
export async function installTarballs(project: Project): Promise<void> {
  const clone = path.dirname(await releaseFolder());
  const shell = new DocShell(project, '.');
  await shell.run(
    'export npm_config_prefer_offline=true npm_config_audit=false npm_config_fund=false npm_config_loglevel=http',
  );
  let log = '';
  for (const command of commandsOf(blocksOf('docs/installing.md', 'From a tarball')))
    log += (await shell.run(command.replace('/path/to/strandline', `'${clone}'`))).stderr;
  project.write(INSTALL_LOG, log);
}

/** Gives an empty project the result of `installTarballs`, for which npm runs only once. */
export async function copyInstallation(project: Project): Promise<void> {
  const installation = await oncePerRun('installation', async (folder) => {
    await using first = new Project();
    await installTarballs(first);
    await first.run('cp', ['-RP', '.', folder]);
  });
  await project.run('cp', ['-RP', `${installation}/.`, '.']);
}
