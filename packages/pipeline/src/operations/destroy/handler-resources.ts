import { databaseOf, type PipelineResource, type RemovalScope } from '@strandline/core';
import type { OperationsContext, PipelineConfig } from '@strandline/delivery';

/**
 * What the handlers have stored under these names. An inbox's records must be removed, or a new pipeline of this name would skip the
 * events that have their ids. But a handler has its own connection, which may lead to the database of another environment, so it is
 * told which environment asks, and where.
 */
export async function handlerResources(
  { name: pipeline, signal, log }: OperationsContext,
  config: PipelineConfig,
  names: readonly string[],
  removal: Omit<RemovalScope, 'place'>,
): Promise<PipelineResource[]> {
  const request = { pipeline, signal, log };
  await config.code.load(request);
  signal.throwIfAborted();
  const handlers = config.code.parts.filter((handler) => 'resources' in handler);
  if (handlers.length === 0) return [];
  const scope = { ...removal, place: (await databaseOf(config.source)?.identify(request))?.place };
  const resources: PipelineResource[] = [];
  for (const handler of handlers) resources.push(...((await handler.resources?.(names, scope)) ?? []));
  return resources;
}
