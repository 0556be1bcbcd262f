import { statfs } from 'node:fs/promises';
import path from 'node:path';
import {
  bytesText,
  fail,
  findingsOf,
  pass,
  warn,
  type Check,
  type Finding,
  type Verdict,
} from '@strandline/core';
import { directoriesIn } from './atomic-files.js';
import { directoryName } from './pipeline-name.js';
import { nearestOf, obstacleIn, type Obstacle } from './writable.js';

export interface DirectoryFacts {
  readonly directory: string;
  /** The directory, or its nearest existing ancestor. */
  readonly nearest: string;
  readonly obstacle: Pick<Obstacle, 'found' | 'remedy'> | null;
  /** Null on platforms other than Linux, or if statfs fails. */
  readonly fileSystem: FileSystem | null;
  /** Free bytes; null if statfs fails. */
  readonly free: number | null;
}

type FileSystem = 'local' | 'network' | 'memory' | 'container';

/** File system types of Linux: man7.org/linux/man-pages/man2/statfs.2.html */
const KINDS: ReadonlyMap<number, FileSystem> = new Map([
  [0x01021994, 'memory'], // tmpfs
  [0x858458f6, 'memory'], // ramfs
  [0x6969, 'network'], // NFS
  [0xff534d42, 'network'], // CIFS
  [0xfe534d42, 'network'], // SMB 2
  [0x517b, 'network'], // SMB
  [0x65735546, 'network'], // FUSE, which is usually a network file system
  [0x01021997, 'network'], // 9P
  [0x794c7630, 'container'], // overlayfs
]);

/** Thresholds in bytes. An offset takes a few kilobytes, and the new file is written before the old one is replaced. */
const LOW_SPACE = 64 * 1_048_576;
const NO_SPACE = 1_048_576;

const DURABILITY_REASON =
  'The offset must survive a restart. Postgres can recover a lost offset from its slot; MySQL cannot.';

export const FILE_CHECKS: readonly Check<DirectoryFacts>[] = [
  {
    /** The directory exists or can be created, and this user can write it and the pipeline's directory in it. */
    check: 'file-directory',
    why: 'Every commit writes a new file to this directory.',
    judge: ({ directory, nearest, obstacle }: DirectoryFacts): Verdict | null => {
      const exists = nearest === directory;
      if (obstacle === null) return pass(exists ? directory : `${directory} (created on first use)`);
      return fail(`cannot store offsets in ${directory} on this machine: ${obstacle.found}`, obstacle.remedy);
    },
  },
  /** On Linux, it is on a local disk: not a network or memory file system, or a container's own layer. */
  { check: 'file-system', why: DURABILITY_REASON, judge: fileSystemVerdict },
  {
    /** At least 64 MiB are free. */
    check: 'file-space',
    why: 'Offsets cannot be saved on a full disk. The pipeline continues for one window, then pauses.',
    judge: ({ free, directory }: DirectoryFacts): Verdict | null => {
      if (free === null) return null;
      const found = `${bytesText(free)} free`;
      const remedy = `Free space on the disk that holds ${directory}. To check it: df ${directory}`;
      if (free < NO_SPACE) return fail(found, remedy);
      return free < LOW_SPACE ? warn(found, remedy) : pass(found);
    },
  },
];

function fileSystemVerdict({ fileSystem }: DirectoryFacts): Verdict | null {
  switch (fileSystem) {
    case null:
      return null;
    case 'local':
      return pass('a local disk');
    case 'network':
      return warn(
        'a network file system, which may not honor fsync or show all machines the same files',
        'Use a directory on a local disk, or keep the offsets in Redis if the pipeline runs on several machines.',
      );
    case 'memory':
      return warn(
        'in memory (tmpfs): offsets are lost when the machine restarts',
        'Use a directory on a local disk.',
      );
    case 'container':
      return warn(
        "the container's writable layer: offsets are lost when the container is removed",
        'Mount a volume there: docker run --volume strandline-offsets:<directory> …',
      );
  }
}

/** Checks the directory without creating it. */
export async function diagnoseDirectory(directory: string, pipeline?: string): Promise<readonly Finding[]> {
  const nearest = await nearestOf(directory);
  let obstacle = await obstacleIn(directory);
  for (const own of pipeline === undefined ? [] : await directoriesOf(directory, pipeline))
    obstacle ??= await obstacleIn(directory, own);
  const stats = await statfs(nearest).catch(() => null);
  return findingsOf(FILE_CHECKS, {
    directory,
    nearest,
    obstacle,
    // Other platforms number their file systems in other ways.
    fileSystem:
      stats === null || process.platform !== 'linux' ? null : (KINDS.get(stats.type >>> 0) ?? 'local'),
    free: stats === null ? null : stats.bavail * stats.bsize,
  });
}

/** The directories that a pipeline already has, which may belong to a user who ran it before. Each environment appends `/` and a scope. */
async function directoriesOf(directory: string, pipeline: string): Promise<string[]> {
  const [plain, scoped] = [directoryName(pipeline), directoryName(`${pipeline}/`)];
  const names = await directoriesIn(directory).catch(() => []);
  return names
    .filter((name) => name === plain || name.startsWith(scoped))
    .map((name) => path.join(directory, name));
}

const MEMORY_CHECKS: readonly Check<null>[] = [
  {
    /** Never. It warns that offsets are lost when the process ends. */
    check: 'memory-offsets',
    why: DURABILITY_REASON,
    judge: (): Verdict =>
      warn(
        'offsets are kept in memory, and are lost when the process exits',
        "Use fileOffsets({ directory: './offsets' }) on a single machine, or redisOffsets({ url }).",
      ),
  },
];

export function diagnoseMemory(): readonly Finding[] {
  return findingsOf(MEMORY_CHECKS, null);
}
