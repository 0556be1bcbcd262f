import { readFileSync } from 'node:fs';
import path from 'node:path';
import { StrandlineCommand } from '../strandline-command.js';

/** A root file system, and how a process starts in it. */
export interface Sandbox {
  readonly bubblewrap: string;
  readonly root: string;
  readonly isWritable: boolean;
  readonly user: string;
  readonly directory: string;
  readonly env: Readonly<Record<string, string>>;
  readonly volumes: readonly Volume[];
}

export interface Volume {
  /** On this machine. */
  readonly source: string;
  readonly target: string;
  readonly readOnly?: boolean;
}

export interface Account {
  readonly uid: number;
  readonly gid: number;
  readonly home: string;
}

/**
 * Only root can become another user. Anyone else gets the user's id in a user namespace, where that id owns all files of the image, so
 * that only the read-only mounts refuse a write.
 */
export const HAS_OWNERS = process.getuid?.() === 0;

export function accountOf(root: string, user: string): Account {
  const entries = readFileSync(path.join(root, 'etc/passwd'), 'utf8').split('\n');
  const entry = entries.map((line) => line.split(':')).find(([name, , id]) => name === user || id === user);
  if (entry === undefined) throw new Error(`The image has no user ${user}.`);
  return { uid: Number(entry[2]), gid: Number(entry[3]), home: entry[5] ?? '/' };
}

/** Starts a command as process 1. It shares the network of this machine, and none of its variables. */
export function startIn(sandbox: Sandbox, command: readonly string[]): StrandlineCommand {
  const { bubblewrap, root, isWritable, user, directory, env, volumes } = sandbox;
  const { uid, gid, home } = accountOf(root, user);
  const args = [
    ['--unshare-pid', '--as-pid-1', '--die-with-parent', '--clearenv'],
    ['--bind', root, '/', '--proc', '/proc', '--dev', '/dev'],
    ...['/etc/hosts', '/etc/resolv.conf'].map((file) => ['--ro-bind-try', file, file]),
    ...volumes.map(({ source, target, readOnly }) => [
      readOnly === true ? '--ro-bind' : '--bind',
      source,
      target,
    ]),
    isWritable ? [] : ['--remount-ro', '/'],
    ...Object.entries({ HOME: home, ...env }).map((variable) => ['--setenv', ...variable]),
    ['--chdir', directory],
    HAS_OWNERS
      ? ['setpriv', `--reuid=${String(uid)}`, `--regid=${String(gid)}`, '--clear-groups', '--pdeathsig=keep']
      : ['--unshare-user', '--uid', String(uid), '--gid', String(gid)],
  ];
  return new StrandlineCommand('/', [...args.flat(), '--', ...command], { program: [bubblewrap] });
}

/** Signals process 1 from outside, as an engine does. The command's own process is bubblewrap, which would die of it. */
export function signalFirstProcess({ child }: StrandlineCommand, signal: string): void {
  const pid = String(child.pid);
  const first = Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10);
  process.kill(first, signal);
}
