import { chmod, mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { exclusively } from '../process/exclusive.js';
import { findOnPath, runProgram } from '../process/run-program.js';
import { makeCacheDirectory } from '../project-paths.js';
import { copyJars, pomOf, type MavenProject } from './maven-pom.js';

/** Bytes of each jar by its name, written when all are there. */
type Inventory = Readonly<Record<string, number>>;

const inventoryFile = 'inventory.json';

/**
 * The jars of a server, in an order that is the same each time. They are downloaded with Maven unless the cache has all
 * of them. The 20 MB that Maven itself needs are removed again.
 *
 * @throws with the reason where that can't be done.
 */
export async function mavenJars(project: MavenProject): Promise<string[]> {
  const folder = path.join(await makeCacheDirectory(project.name), `jars-${project.version}`);
  await exclusively(`${folder}.lock`, async () => {
    if (!(await isComplete(folder))) await downloadInto(folder, project);
  });
  const names = Object.keys((await inventoryOf(folder)) ?? {});
  return names.toSorted().map((name) => path.join(folder, name));
}

async function requireMaven({ title }: MavenProject): Promise<string> {
  const maven = await findOnPath('mvn');
  if (maven === undefined) throw new Error(`no mvn on the PATH to download ${title} with`);
  return maven;
}

/** Downloads beside the goal and moves it there in one step, so that half a set of jars is never used. */
async function downloadInto(folder: string, project: MavenProject): Promise<void> {
  const maven = await requireMaven(project);
  const draft = `${folder}.draft`;
  await rm(draft, { recursive: true, force: true }); // of a run that was killed
  try {
    const [jars, temporary] = [path.join(draft, 'jars'), path.join(draft, 'tmp')];
    for (const each of [jars, temporary]) await mkdir(each, { recursive: true });
    const pom = path.join(draft, 'pom.xml');
    await writeFile(pom, pomOf(project));
    const program = copyJars(maven, { pom, repository: path.join(draft, 'repository'), jars });
    const options = `${process.env['MAVEN_OPTS'] ?? ''} -Djava.io.tmpdir=${temporary} -XX:-UsePerfData`;
    await runProgram(program, draft, undefined, { MAVEN_OPTS: options.trim() }).catch((error: unknown) =>
      tellWhy(project, error),
    );
    await writeFile(path.join(jars, inventoryFile), JSON.stringify(await sizesIn(jars)));
    await chmod(jars, 0o755); // brokers may run under another uid
    await rm(folder, { recursive: true, force: true });
    await rename(jars, folder);
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}

/** Maven says on its standard output what is wrong, at its beginning. */
function tellWhy({ title, version }: MavenProject, error: unknown): never {
  const said = (error as { stdout?: string }).stdout ?? '';
  const problem = said.split('\n').find((line) => line.startsWith('[ERROR]')) ?? String(error);
  throw new Error(`mvn can't download ${title} ${version}: ${problem}`, { cause: error });
}

async function isComplete(folder: string): Promise<boolean> {
  const inventory = await inventoryOf(folder);
  if (inventory === undefined) return false;
  const sizes = await sizesIn(folder);
  return Object.entries(inventory).every(([name, bytes]) => sizes[name] === bytes);
}

async function inventoryOf(folder: string): Promise<Inventory | undefined> {
  try {
    return JSON.parse(await readFile(path.join(folder, inventoryFile), 'utf8')) as Inventory;
  } catch {
    return undefined;
  }
}

async function sizesIn(folder: string): Promise<Inventory> {
  const names = (await readdir(folder)).filter((name) => name.endsWith('.jar'));
  return Object.fromEntries(
    await Promise.all(names.map(async (name) => [name, (await stat(path.join(folder, name))).size] as const)),
  );
}
