import { advise, givingUp, readThrown, remedyOf, StrandlineError, type RemedyLike } from '@strandline/core';
import { parkable, problemOf } from '@strandline/delivery';
import { rowsWithIds } from '../history/recorded-rows.js';
import { replayCommand } from '../replay/request/command.js';
import type { EraseContext, Projection } from './context.js';
import type { Listing } from './listing.js';
import type { Reader } from './readers.js';
import { remainder, type Remainder } from './report.js';
import { isRealKey, type Traces } from './traces.js';

/*
 * A projection has copies of the erased events, and a rebuild of their keys replaces it with one that lacks them. Those
 * are the keys that its own pipeline gave the events. If an order is erased, and another pipeline's key is the customer,
 * that one rebuilds the customer from the remaining orders.
 */

/** The keys that one pipeline gave the listed events. */
export interface GivenKeys {
  readonly reader: Reader;
  /** By each of them, the listed keys that have its events. */
  readonly keys: ReadonlyMap<string, ReadonlySet<string>>;
  /** Those that have not been rebuilt since their events were erased, or whose events are erased only now. */
  readonly stale: readonly string[];
  /** The listed keys that may have had events whose keys in this pipeline are unknown, unless an earlier erasure has said so. */
  readonly unknown: ReadonlySet<string>;
  /** Null unless the pipeline may have `onReplayStart`. */
  readonly projection: Projection | null;
}

export async function givenKeys(context: EraseContext, listing: Listing, traces: Traces): Promise<GivenKeys> {
  const { reader, unmarked } = traces;
  const projection = await projectionOf(context, reader);
  const byId = new Map(traces.keysById);
  // A row that is older than the pipeline's history has no record there, so the pipeline's own mapping must read it.
  const unrecorded = [...listing.rows.keys()].filter((id) => !byId.has(id));
  if (projection !== null && !reader.hasSameKeys)
    for await (const [id, key] of keysOfRows(context, projection, reader, unrecorded)) byId.set(id, [key]);
  const [keys, changed] = [new Map<string, Set<string>>(), new Set<string>()];
  const [unknown, unsure] = [new Set<string>(), new Set([...traces.mayHaveDelivered, ...unmarked])];
  const add = (key: string, listed: string): void => {
    if (isRealKey(key)) keys.set(key, (keys.get(key) ?? new Set<string>()).add(listed));
  };
  for (const [listed, ids] of listing.keys) {
    const earlier = listing.earlier.get(listed);
    const known = new Set(earlier?.ids);
    if (reader.hasSameKeys || earlier?.sameIn.includes(reader.pipeline) === true) add(listed, listed);
    const lacksKeys =
      listing.newlyPruned.has(listed) ||
      earlier?.unknownIn.includes(reader.pipeline) === true ||
      [...ids].some((id) => unsure.has(id) && !known.has(id) && !byId.has(id));
    if (lacksKeys && !reader.hasSameKeys) unknown.add(listed);
    for (const { pipeline, key } of earlier?.toRebuild ?? [])
      if (pipeline === reader.pipeline) add(key, listed);
    for (const id of ids)
      for (const key of [...(byId.get(id) ?? []), ...(reader.hasSameKeys ? [listed] : [])]) {
        add(key, listed);
        if (unmarked.has(id) || !known.has(id)) changed.add(key);
      }
  }
  const records = await reader.erasedKeys.read(keys.keys());
  const stale = [...keys.keys()].filter((key) => changed.has(key) || records.get(key)?.isRebuilt !== true);
  return { reader, keys, stale, unknown, projection };
}

/**
 * Names a projection whose keys for some events are unknown. Nothing can show that an operator has corrected it, so it
 * is named until one erasure has run to its end.
 */
export function withUnknownKeys({ reader, unknown, projection }: GivenKeys): Remainder[] {
  if (projection === null || unknown.size === 0) return [];
  return [
    remainder(
      reader.pipeline,
      'The projection may still have older events of the keys. Their rows and entries are gone, so nothing shows which keys it gave them.',
      'Remove their data from the projection by hand. The next erasure cannot check that, and takes it as done.',
    ),
  ];
}

/** Resolves with the keys that are rebuilt, and with the reasons for the others. A refusal or failure does not reject. */
export async function rebuild(
  { signal }: EraseContext,
  { reader: { pipeline }, stale: keys }: GivenKeys,
  projection: Projection,
): Promise<{ readonly rebuilt: readonly string[]; readonly remains: readonly Remainder[] }> {
  const unfinished = (count: number, why: string, remedy: RemedyLike): Remainder =>
    remainder(
      pipeline,
      `The projection may still have the erased events, because ${String(count)} of its ${String(keys.length)} keys could not be rebuilt. ${why}`,
      remedy,
    );
  try {
    const { state, incompleteKeys = [] } = await (await projection.rebuild({ keys })).finished;
    if (state !== 'completed')
      return { rebuilt: [], remains: [unfinished(keys.length, 'The rebuild was interrupted.', '')] };
    const left = new Set(incompleteKeys.map(({ key }) => key));
    const line = { mode: 'rebuild', name: `${pipeline}-replay`, handlerName: '', keys: [...left] } as const;
    const remedy = givingUp(
      advise`${replayCommand(line, pipeline)} gives the reason for each key. If events are gone for good, run ${replayCommand({ ...line, allowIncomplete: true }, pipeline)}.`,
      'the effects that the missing events have had on those keys',
    );
    return {
      rebuilt: keys.filter((key) => !left.has(key)),
      remains: incompleteKeys.slice(0, 1).map(({ reason }) => unfinished(left.size, reason, remedy)),
    };
  } catch (error) {
    signal.throwIfAborted();
    const [why, remedy] =
      error instanceof StrandlineError
        ? [`${problemOf(error)} (${String(error.code)})`, remedyOf(error)]
        : [readThrown(error).message, ''];
    return { rebuilt: [], remains: [unfinished(keys.length, why, remedy)] };
  }
}

/** A `load` that fails does not block the erasure. Its hook is then unknown, and the rebuild reports the failure. */
async function projectionOf(context: EraseContext, { pipeline }: Reader): Promise<Projection | null> {
  const projection = context.projections.find(({ config }) => config.name === pipeline);
  if (projection === undefined) return null;
  const { code } = projection.config;
  await code.load({ pipeline, signal: context.signal, log: context.log }).catch(() => undefined);
  return code.current === null || code.current.onReplayStart !== undefined ? projection : null;
}

async function* keysOfRows(
  { signal, log }: EraseContext,
  { config }: Projection,
  reader: Reader,
  ids: readonly string[],
): AsyncGenerator<readonly [id: string, key: string]> {
  const outbox = ids.length === 0 ? null : await config.source.outbox({ pipeline: config.name, signal, log });
  if (outbox === null) return;
  try {
    for await (const [rows] of rowsWithIds(outbox, ids.map(reader.idOf)))
      for (const row of rows) if (row !== null) yield [reader.ownIdOf(row.id), parkable(row).key];
  } finally {
    await outbox.close();
  }
}
