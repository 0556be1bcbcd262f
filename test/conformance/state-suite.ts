import type { PipelineOffsets } from '@strandline/core';
import { closing, type ConformanceCase } from '../../packages/conformance/src/case.js';

interface Backend extends AsyncDisposable {
  /** Opens another store over the same data, as another process would. */
  open(): PipelineOffsets;
}

/** Declares a case that gets a new backend and a store over it. */
export type Each = (name: string, test: (backend: Backend, store: PipelineOffsets) => Promise<void>) => void;

/** The cases for a place that keeps pause, holds and status reports. */
export function casesOf(
  setUp: () => Promise<Backend>,
  groups: readonly ((each: Each) => void)[],
): ConformanceCase[] {
  const cases: ConformanceCase[] = [];
  const each: Each = (name, test) => {
    const run = async (): Promise<void> => {
      await using backend = await setUp();
      await using store = closing(backend.open());
      await test(backend, store);
    };
    cases.push({ name, run });
  };
  for (const group of groups) group(each);
  return cases;
}
