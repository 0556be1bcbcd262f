import { databaseOf } from '@strandline/core';
import { ADDRESSES } from '@strandline/delivery/starts';
import type { Pipeline } from '@strandline/pipeline';

/**
 * The lines with which a command names its databases before it changes something. An operator who has forgotten to export
 * production's URL would otherwise not see that a default env file has chosen another environment. It asks no server.
 */
export function actingOn(pipelines: readonly Pipeline[]): string[] {
  return [...new Set(pipelines.map(placeOf))].flatMap((place) => {
    const names = pipelines.filter((one) => placeOf(one) === place).map(({ name }) => name);
    return place === '' ? [] : `acting on ${place} (pipeline ${names.join(', ')})`;
  });
}

/** Empty if neither the source nor a SQL store has an address. */
function placeOf(pipeline: Pipeline & { readonly [ADDRESSES]?: readonly (string | undefined)[] }): string {
  const database = databaseOf(pipeline.source);
  const own = database && `${database.kind}://${database.address}/${database.settings().database ?? ''}`;
  return [...new Set([own, ...(pipeline[ADDRESSES] ?? [])])].filter(Boolean).join(' and ');
}
