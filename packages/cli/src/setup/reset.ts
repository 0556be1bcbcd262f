import {
  statement,
  type Choice,
  type ConnectionTarget,
  type Database,
  type Step,
  type Survey,
} from '@strandline/source-kit/setup';
import { OWN_SCHEMA, ownDatabaseOf } from '@strandline/sql';
import type { Configured } from '../init/configured.js';

interface ResetRequest {
  readonly admin: ConnectionTarget;
  readonly server: Database;
  readonly survey: Survey;
  readonly keepsInbox: boolean;
  /** Of all pipelines that are being reset. */
  readonly names: readonly string[];
  /** Runs statements as the administrator. */
  readonly run: (steps: readonly Step[]) => Promise<void>;
}

/** Discards what one pipeline has stored for this database. Returns sentences that say what was removed, and what was kept. */
export async function resetPipeline(
  one: Configured,
  { name }: Choice,
  { admin, server, survey, keepsInbox, names, run }: ResetRequest,
): Promise<string[]> {
  const items = await one.reset(keepsInbox, names);
  const denied = items.flatMap((item) => (item.outcome === 'denied' ? (item.statement ?? []) : []));
  await run(denied.map((text) => statement(text, "The pipeline's role may not remove this.")));
  // An inbox inside a wrapper is not found. Its records would hide new rows that have the ids of old ones, and a copied claim would
  // stop the pipeline. These are the places of its table by default.
  const { inboxReset } = await import('@strandline/handlers/inbox');
  const own = admin.protocol === 'postgres' ? OWN_SCHEMA : ownDatabaseOf(survey.database);
  for (const schema of new Set([own, survey.schema])) {
    const table = { schema, name: 'strandline_inbox' };
    if (!(await server.isEmpty([table]).catch(() => true)))
      await run([
        statement(inboxReset(admin.protocol, table, name), 'These records are of the former rows.'),
      ]);
  }
  const removed = items.filter(({ outcome }) => outcome !== 'kept').map((item) => item.name);
  return [
    `The pipeline ${name} was reset. Removed: ${removed.join('; ') || 'nothing'}.`,
    ...items.flatMap((item) =>
      item.outcome === 'kept' ? [`The ${item.name} was kept, because ${item.reason ?? ''}.`] : [],
    ),
  ];
}
