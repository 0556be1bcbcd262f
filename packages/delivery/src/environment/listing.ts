import type { OffsetStore, RegisteredPipeline } from '@strandline/core';
import { isOfReplay } from '../support/progress.js';
import { readEvidence, type Evidence, type Witness } from './evidence.js';
import type { OffsetNames } from './offset-names.js';
import { isOtherEnvironment } from './same-image.js';
import { SEPARATOR, splitName } from './scope.js';

/** A store's offsets, as one environment sees them. A name has a scope, perhaps an empty one, unless it is this environment's. */
export interface Listing {
  /** It also has the pipelines that only other databases have: on MySQL they may read this outbox, and pruning judges that by their identities. */
  readonly here: readonly RegisteredPipeline[];
  /** Every offset under another scope than its pipeline has here. */
  readonly elsewhere: readonly (RegisteredPipeline & { readonly bare: string })[];
}

export async function listOffsets(
  pipeline: string,
  store: OffsetStore,
  names: OffsetNames,
  witness: Witness,
): Promise<Listing> {
  const listed = await store.list();
  names.forgetOthers();
  const own = new Map<string, RegisteredPipeline>();
  const elsewhere: Listing['elsewhere'][number][] = [];
  for (const { pipeline: stored, offset } of listed) {
    const { bare, scope } = splitName(stored);
    if (scope === (await names.scope(bare, listed))) own.set(bare, { pipeline: bare, offset });
    else elsewhere.push({ bare, pipeline: bare + SEPARATOR + scope, offset });
  }

  let namesakes: Evidence[] | undefined;
  /** On a server from the same machine image, its identity is that of a reader of this outbox. */
  const isLookAlike = async (bare: string, { offset }: RegisteredPipeline): Promise<boolean> => {
    const evidence = await readEvidence(witness, offset);
    if (evidence === null) return false;
    if (namesakes === undefined) {
      namesakes = [];
      for (const one of elsewhere) {
        const theirs = one.bare === pipeline ? await readEvidence(witness, one.offset) : null;
        if (theirs !== null) namesakes.push(theirs);
      }
    }
    return names.isSettled(bare) || isOtherEnvironment(evidence, namesakes);
  };
  const here: RegisteredPipeline[] = [];
  for (const [bare, one] of own) {
    const isSure = bare === pipeline || names.isSettled(bare) || isOfReplay(one.offset.identity);
    if (isSure || !(await isLookAlike(bare, one))) here.push(one);
  }
  for (const { bare, ...one } of elsewhere) {
    // `destroy` would take another environment's replay for its own.
    if (bare === pipeline || own.has(bare) || isOfReplay(one.offset.identity)) continue;
    if (!(await isLookAlike(bare, one))) here.push(one);
  }
  return { here, elsewhere };
}
