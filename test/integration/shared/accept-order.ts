import type { Pipeline } from 'strandline';
import { expect } from 'vitest';
import { internalsOf } from '../../../packages/pipeline/src/api/internals.js';

/** `strandline setup --accept-order` for a pipeline that has no config file. A start must have stopped for its order. */
export async function acceptOrder(pipeline: Pipeline): Promise<void> {
  expect(await internalsOf(pipeline)?.acceptShownOrder?.()).toBe(true);
}
