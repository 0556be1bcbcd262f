import { writeFile } from 'node:fs/promises';
import path from 'node:path';
import type { WorkerSpec } from './restartable-worker.js';
import type { WorkerSettings } from './worker-messages.js';

/** Writes a config with the pipelines of a `--keep` worker, so that `strandline` commands work on them. */
export async function writeCommandConfig(directory: string, spec: WorkerSpec): Promise<void> {
  const settings: WorkerSettings = { ...spec, run: 0, stays: true };
  const from = (file: string): string => JSON.stringify(import.meta.resolve(file));
  const text = `import { KINDS } from ${from('./database/kinds.js')};
import { shopPipelines } from ${from('./shop-pipeline.js')};

const settings = ${JSON.stringify(settings, null, 2)};

export default shopPipelines(settings, KINDS[settings.database].open(settings.url, 'command', 8));
`;
  // `REDIS_URL` may have a password.
  await writeFile(path.join(directory, 'strandline.config.mjs'), text, { mode: 0o600 });
}
