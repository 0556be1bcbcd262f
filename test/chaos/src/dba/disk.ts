import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';

interface LocalServer {
  readonly dataDirectory: string | undefined;
  stop(): Promise<void>;
  kill(): Promise<void>;
  start(): Promise<void>;
}

/** A temporary folder for data directories and their snapshots. */
export class Disk implements Disposable {
  readonly #path = mkdtempSync(path.join(tmpdir(), 'strandline-dba-'));

  constructor() {
    // The servers run as another user.
    chmodSync(this.#path, 0o755);
  }

  file(name: string): string {
    return path.join(this.#path, name);
  }

  async snapshot(server: LocalServer): Promise<void> {
    await server.stop();
    await copy(dataOf(server), this.file('snapshot'));
    await server.start();
  }

  async restore(server: LocalServer): Promise<void> {
    await server.kill();
    rmSync(dataOf(server), { recursive: true });
    await copy(this.file('snapshot'), dataOf(server));
    await server.start();
  }

  [Symbol.dispose](): void {
    rmSync(this.#path, { recursive: true });
  }
}

/** Unlike fs.cp, this keeps the owner. */
export async function copy(from: string, to: string): Promise<void> {
  await promisify(execFile)('cp', ['-a', from, to]);
}

function dataOf({ dataDirectory }: LocalServer): string {
  if (dataDirectory === undefined) throw new Error('A snapshot needs a local server.');
  return dataDirectory;
}
