import {
  advise,
  givingUp,
  shortError,
  strandline,
  type PipelineResource,
  type Remedy,
} from '@strandline/core';
import { PipelineError, type OperationsContext, type PipelineConfig } from '@strandline/delivery';
import { planRemoval, type Reset } from './plan.js';

/** A resource that a server keeps for the pipeline, and the result of removing it. */
export interface DestroyItem {
  readonly name: string;
  readonly detail: string | null;
  /** `planned`: not removed yet. `kept`: others may use it. `denied`: this user lacks the privilege. */
  readonly outcome: 'planned' | 'removed' | 'kept' | 'denied';
  /** Why it is kept. */
  readonly reason: string | null;
  /** How a privileged user removes it, if there is a statement for that. */
  readonly statement: string | null;
}

export interface DestroyOptions {
  /** Lists the resources without removing them. */
  readonly dryRun?: boolean;
  /** Receives the list before anything is removed, if there is something to remove. Throw to cancel. */
  readonly review?: (items: readonly DestroyItem[]) => unknown;
}

export async function destroy(
  context: OperationsContext,
  config: PipelineConfig,
  { dryRun = false, review }: DestroyOptions,
  reset?: Reset,
): Promise<readonly DestroyItem[]> {
  const listed = (await planRemoval(context, config, reset)).map(plannedItem);
  const confirmed = new Set(listed.filter(({ outcome }) => outcome === 'planned').map(({ name }) => name));
  if (dryRun || confirmed.size === 0) return listed;
  await review?.(listed);
  const items: DestroyItem[] = [];
  const again = givingUp(
    advise`Correct the cause, and run ${reset === undefined ? strandline('destroy') : strandline('setup', '--reset', '--pipeline', config.name)} again: it continues with what is left.`,
    "the pipeline's undelivered events and dead letters",
  );
  // A confirmation can take minutes, so every check is made again.
  for (const resource of await planRemoval(context, config, reset)) {
    const item = plannedItem(resource);
    if (item.outcome === 'kept') items.push(item);
    else if (confirmed.has(item.name)) items.push({ ...item, outcome: await remove(resource, items, again) });
    else items.push({ ...item, outcome: 'kept', reason: 'it was not in the confirmed list' });
  }
  config.environment?.forget();
  return items;
}

function plannedItem({ name, detail, shared, statement }: PipelineResource): DestroyItem {
  return {
    name,
    detail: detail ?? null,
    outcome: shared === undefined ? 'planned' : 'kept',
    reason: shared ?? null,
    statement: statement ?? null,
  };
}

async function remove(
  resource: PipelineResource,
  before: readonly DestroyItem[],
  again: Remedy,
): Promise<'removed' | 'denied'> {
  try {
    return await resource.remove();
  } catch (cause) {
    const removed = before.filter(({ outcome }) => outcome === 'removed').map(({ name }) => name);
    throw new PipelineError(
      'PIPELINE_DESTROY',
      `Cannot remove the ${resource.name}: ${shortError(cause).message} (removed so far: ${removed.join(', ') || 'nothing'}).`,
      again,
      { cause },
    );
  }
}
