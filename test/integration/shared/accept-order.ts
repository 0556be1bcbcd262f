import { databaseOf } from '@strandline/core';
import type { Pipeline } from 'strandline';
import { expect } from 'vitest';
import { internalsOf } from '../../../packages/pipeline/src/api/internals.js';
import { Ledger } from '../../../packages/recovery/src/ledger/ledger.js';
import { ORDER_ACCEPTED } from '../../../packages/recovery/src/ledger/records.js';

/** Records what `strandline setup --accept-order` does, for a pipeline that has no config file and uses the implied SQL store. */
export async function acceptOrder(pipeline: Pipeline): Promise<void> {
  const database = databaseOf(internalsOf(pipeline).options.source);
  const store = database?.store('own') ?? expect.fail('The source implies no SQL store.');
  try {
    const lists = store.idLists?.();
    await lists?.prepare();
    await (await Ledger.read(lists, pipeline.name)).set(ORDER_ACCEPTED, '');
  } finally {
    await store.close();
  }
}
