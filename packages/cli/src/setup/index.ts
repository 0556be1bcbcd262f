import type { Pipeline } from '@strandline/pipeline';
import type { SetupOptions, SetupReport } from './report.js';

export type { SetupOptions, SetupReport } from './report.js';

/**
 * Makes a database fit these pipelines, as `strandline setup` does: it creates the role of their URL if that is missing, the
 * publication, the SQL store and the grants, including an inbox's. It can be repeated, and changes no password. It calls `load`, so
 * stop a pipeline afterwards unless you start it.
 *
 * Throws a `SETUP_` error. If a step needs another user or a restart, it resolves with `complete: false`. It also does
 * if it cannot draw the starting line, or an inbox leads to another environment's database. It asks the offset store only if the
 * outbox has rows, or an inbox is in another database.
 */
export async function setup(
  pipelines: Pipeline | readonly Pipeline[],
  options: SetupOptions = {},
): Promise<SetupReport> {
  const { Setup } = await import('./setup.js');
  const opened = await Setup.open([pipelines].flat(), options.url);
  const { complete, steps, notes } = await opened.apply(options);
  await opened.checkInboxes();
  const refusals = [...opened.refusals.values()];
  return {
    complete: complete && refusals.length === 0,
    steps,
    notes: [...notes, ...refusals.flatMap((error) => error?.message ?? [])],
  };
}
