import type { CheckpointStore } from '@strandline/core';
import type { FormerOffset } from '../config/config.js';
import { readEvidence, type Witness } from './evidence.js';
import type { Listing } from './listing.js';
import { isFromElsewhere } from './same-image.js';
import { derivedPartOf, splitName } from './scope.js';

/** The pipeline's offsets for databases that this one may have replaced. */
export async function findFormerOffsets(
  pipeline: string,
  { elsewhere }: Listing,
  checkpoints: CheckpointStore | undefined,
  witness: Witness,
): Promise<FormerOffset[]> {
  const here = await witness.identify();
  const placeOf = (stored: string): string => derivedPartOf(splitName(stored).scope);
  const found: FormerOffset[] = [];
  for (const { bare, ...one } of elsewhere) {
    if (bare !== pipeline || (await here.relate(one.offset)) === 'other') continue;
    const evidence = await readEvidence(witness, one.offset);
    const mayBeOwn = evidence !== null && !isFromElsewhere(evidence);
    const neighbours = [];
    for (const { pipeline: name, checkpoint } of mayBeOwn ? [] : ((await checkpoints?.list()) ?? [])) {
      if (checkpoint === null || (await here.relate(checkpoint)) !== 'same') continue;
      let runsInBoth = false;
      for (const there of elsewhere)
        if (there.bare === name && placeOf(there.pipeline) === placeOf(one.pipeline))
          runsInBoth ||= (await here.relate(there.offset)) !== 'other';
      neighbours.push({ pipeline: name, runsInBoth });
    }
    found.push({ ...one, neighbours });
  }
  return found;
}
