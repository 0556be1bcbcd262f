import type { HistoryStore, Logger, PipelineOffsets } from '@strandline/core';
import type { Lifecycle } from '../runners/lifecycle.js';
import type { Runner } from '../runners/runner.js';
import type { Session } from '../session/session.js';
import type { SessionView } from '../session/view.js';
import type { CompleteSource } from '../support/complete-ports.js';
import { PipelineError } from '../support/errors.js';
import type { Happenings } from '../telemetry/happenings.js';

export interface OperationsContext {
  readonly name: string;
  readonly source: CompleteSource;
  readonly offsets: PipelineOffsets;
  readonly signal: AbortSignal;
  readonly log: Logger;
  /** Throws `PIPELINE_IDENTITY` if the offset belongs to another source. Every command that changes something calls it. */
  readonly identity: IdentityCheck;
  readonly happenings: Happenings;
  readonly history?: Pick<HistoryStore, 'addStories'> | undefined;
  readonly lifecycle: Pick<Lifecycle, 'state'>;
  readonly runner: Pick<Runner, 'storedNames'> & { sessions(): readonly OperatedSession[] };
}

/**
 * What a command is about to do. `stop` is a pause or hold, `migrate` alters only the SQL store's tables, and `repair` may confirm a
 * move.
 */
export type Effect = 'read' | 'stop' | 'change' | 'migrate' | 'repair';

export interface IdentityCheck {
  /** @param effect `stop` for a pause or hold, which loses nothing and is needed most when the source is down */
  check(effect?: 'stop' | 'change'): Promise<void>;
  /** For replacing the offset, which is also how a pipeline follows a source that has moved. */
  checkReplacement(force: boolean): Promise<void>;
  /** The part of `check` that compares the database with the environment's record. For `read` it only warns. */
  checkEnvironment(effect: Effect, operation?: AbortSignal): Promise<void>;
}

/** A session can be changed only through its controls and interventions. */
export type OperatedSession = SessionView & Pick<Session, 'controls' | 'interventions'>;

/** Whether a session has events of the key, live or waiting to be stored. */
export function hasKey({ executor }: SessionView, key: string): boolean {
  return (executor.strands.get(key) ?? executor.parked.get(key)) !== undefined;
}

/** The session that has the key's events, or else any session. Undefined when this process owns nothing. */
export function sessionWith({ runner }: OperationsContext, key: string): OperatedSession | undefined {
  const sessions = runner.sessions();
  return sessions.find((session) => hasKey(session, key)) ?? sessions[0];
}

/** Like `sessionWith`, but throws `PIPELINE_NOT_OWNER`. */
export async function requireSession(context: OperationsContext, key: string): Promise<OperatedSession> {
  return sessionWith(context, key) ?? Promise.reject(await notOwner(context));
}

/** The error names the owner, if one reports itself. */
export async function notOwner({ name, offsets }: OperationsContext): Promise<PipelineError> {
  const reports = await offsets.instances.list(name).catch(() => []);
  const running = reports.filter(({ state }) => state === 'running');
  const [owner] = running.sort((a, b) => (b.epoch ?? 0) - (a.epoch ?? 0));
  const where =
    owner === undefined
      ? 'no process reports owning it'
      : `process ${String(owner.pid)} on ${owner.host} owns it`;
  return new PipelineError(
    'PIPELINE_NOT_OWNER',
    `This process does not own the pipeline ${name}: ${where}. Only the owner has its live events.`,
    'Send the request to the owner. Pausing, and holding or releasing keys, work from any process.',
  );
}
