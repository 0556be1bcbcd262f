import { databaseOf } from '@strandline/core';
import type { Pipeline } from 'strandline';
import { expect } from 'vitest';
import { internalsOf } from '../../../packages/pipeline/src/api/internals.js';
import { Ledger } from '../../../packages/recovery/src/ledger/ledger.js';
import { UNKNOWN_ORDER } from '../../../packages/recovery/src/ledger/records.js';

/** Records what a stop and `strandline setup --accept-order` do for the order of the ids. The pipeline uses the implied SQL store. */
export async function acceptOrder(pipeline: Pipeline): Promise<void> {
  const database = databaseOf(internalsOf(pipeline).options.source);
  const store = database?.store('own') ?? expect.fail('The source implies no SQL store.');
  try {
    const lists = store.idLists?.();
    await lists?.prepare();
    const answer = { order: 'id', rows: Number.MAX_SAFE_INTEGER, isAccepted: true };
    await (await Ledger.read(lists, pipeline.name)).set(UNKNOWN_ORDER, answer);
  } finally {
    await store.close();
  }
}
