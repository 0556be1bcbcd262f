import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

/** A temporary folder outside the repository, with the given files. */
interface TempFolder extends Disposable {
  readonly folder: string;
  file(name: string): string;
}

export function tempFolder(files: Readonly<Record<string, string | Buffer>>): TempFolder {
  const folder = mkdtempSync(path.join(tmpdir(), 'strandline-cli-'));
  const file = (name: string): string => path.join(folder, name);
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(path.dirname(file(name)), { recursive: true });
    writeFileSync(file(name), text);
  }
  return {
    folder,
    file,
    [Symbol.dispose]() {
      rmSync(folder, { recursive: true });
    },
  };
}
