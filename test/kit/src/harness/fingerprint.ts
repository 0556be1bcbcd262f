import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { lstatSync, readFileSync, readlinkSync } from 'node:fs';
import path from 'node:path';
import { TIMES_FILE } from './times.js';

/** The settings that choose servers. The journal has the seed, and the other exceptions cannot make a passed file fail. */
const SERVERS = /^STRANDLINE_TEST_(?!(SEED|RUNS|REQUIRE)$)/;
/** The sizes that CONTRIBUTING.md lists. */
const SIZES =
  /^(PARKING_KILLS|TAKE_OVERS|REPLAYED|COLUMN_ROWS|MIGRATIONS|COMBINATIONS|JUDGE_RUNS|WORKLOADS)$/;

/**
 * A hash of what the results of tests depend on: the content of every file that git does not ignore, committed or not,
 * the version of Node, and the settings. Undefined if git cannot list the files.
 */
export function fingerprint(
  root: string,
  { env, version }: Pick<NodeJS.Process, 'env' | 'version'> = process,
): string | undefined {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const { status, stdout } = spawnSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: Infinity });
  if (status !== 0 || stdout === '') return undefined;

  const settings = Object.entries(env)
    .filter(([name, value = '']) => value !== '' && (SERVERS.test(name) || SIZES.test(name)))
    .map((setting) => setting.join('='));
  const hash = createHash('sha256').update(JSON.stringify([version, settings.toSorted()]));
  for (const name of new Set(stdout.split('\0').toSorted())) {
    const file = path.join(root, name);
    // git lists a deleted file until the deletion is staged.
    const stats = lstatSync(file, { throwIfNoEntry: false });
    if (name === TIMES_FILE || stats === undefined || stats.isDirectory()) continue;
    const content = stats.isSymbolicLink() ? readlinkSync(file) : readFileSync(file);
    hash.update(JSON.stringify([name, stats.mode & 0o100, content.length])).update(content);
  }
  return hash.digest('hex').slice(0, 16);
}
