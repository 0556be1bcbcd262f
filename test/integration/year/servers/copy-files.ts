import { execFile } from 'node:child_process';
import { stat } from 'node:fs/promises';
import { promisify } from 'node:util';

/** Unlike Node's `cp`, this keeps the files' owner, who is another user when the tests run as root. */
export async function copyFiles(from: string, to: string): Promise<void> {
  await promisify(execFile)('cp', ['-a', from, to], { env: { ...process.env, LC_ALL: 'C' } });
}

/** A running server deletes files during the copy. Its backup does not need them. */
export async function copyChangingFiles(from: string, to: string): Promise<void> {
  await copyFiles(from, to).catch((error: unknown) => {
    const complaints = (error as { stderr: string }).stderr.trim().split('\n');
    if (!complaints.every((line) => line.endsWith('No such file or directory'))) throw error;
  });
}

/** A client program writes as the user of the tests, and the server may run as another. */
export async function giveToOwnerOf(model: string, file: string): Promise<void> {
  const { uid, gid } = await stat(model);
  await promisify(execFile)('chown', ['-R', `${String(uid)}:${String(gid)}`, file]);
}
