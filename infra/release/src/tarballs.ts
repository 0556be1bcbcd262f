import { execSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { assemble } from './assemble.js';
import { manifestOf } from './manifest.js';
import { distributionOf } from './workspaces.js';

const READMES = { strandline: 'README.md', '@strandline/outbox': 'packages/outbox/README.md' };

/** npm accepts provenance only for a manifest that names the repository whose workflow built it. */
function repository(): object | undefined {
  const url = process.env['STRANDLINE_REPOSITORY'];
  return url === undefined ? undefined : { type: 'git', url: `git+${url}.git` };
}

/** Packs a built checkout into `destination`, and returns the paths of the tarballs. */
export function packTarballs(root: string, destination: string): Promise<string[]> {
  return Promise.all(
    Object.entries(READMES).map(async ([name, readme]) => {
      const stage = mkdtempSync(path.join(tmpdir(), 'strandline-pack-'));
      try {
        const distribution = distributionOf(root, name);
        await assemble(root, distribution, stage);
        writeFileSync(
          path.join(stage, 'package.json'),
          `${JSON.stringify({ ...manifestOf(distribution), repository: repository() }, null, 2)}\n`,
        );
        cpSync(path.join(root, readme), path.join(stage, 'README.md'));
        cpSync(path.join(root, 'LICENSE'), path.join(stage, 'LICENSE'));
        const file = execSync('npm pack . --loglevel=error', { cwd: stage, encoding: 'utf8' }).trim();
        cpSync(path.join(stage, file), path.join(destination, file));
        return path.join(destination, file);
      } finally {
        rmSync(stage, { recursive: true });
      }
    }),
  );
}
