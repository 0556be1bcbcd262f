import type { Pipeline } from '@strandline/pipeline';
import type { Context } from 'hono';
import { addressOf } from '../guard/guard.js';
import { problemOf } from './problem.js';
import type { AuditLog } from '../audit/audit-log.js';

/** The same limit as for the name recorded with a hold. */
const MAX_NAME_LENGTH = 100;

interface Audited {
  readonly action: string;
  readonly pipeline: Pipeline;
  /** The operator's name, as given in the request. It is not verified. */
  readonly by: string | undefined;
  readonly about: Readonly<Record<string, unknown>>;
}

/** Runs a change and records its operator and outcome in the audit log, even if the client has disconnected. */
export async function audited<T>(
  { audit }: { readonly audit: AuditLog },
  context: Context,
  { action, pipeline, by, about }: Audited,
  run: (by: string) => Promise<T>,
): Promise<T> {
  const from = addressOf(context);
  const operator = by ?? `anonymous at ${from}`.slice(0, MAX_NAME_LENGTH);
  const entry = { at: new Date().toISOString(), action, pipeline: pipeline.name, by: operator, from, about };
  // The pipeline's logger applies `logKeys`.
  const logger = pipeline.log;
  try {
    const result = await run(operator);
    audit.add({ ...entry, outcome: 'done' }, logger);
    return result;
  } catch (error) {
    audit.add({ ...entry, outcome: problemOf(error).problem.code }, logger);
    throw error;
  }
}
