import { closing, type ConformanceCase } from '../case.js';
import { bookmarkCases } from './bookmarks.js';
import { claimCases } from './claims.js';
import { commitCases } from './commits.js';
import { contentCases } from './contents.js';
import { errorCases } from './errors.js';
import type { Each, OffsetStoreBackend } from './fixtures.js';
import { listCases } from './list.js';
import { replaceCases } from './replace.js';

const GROUPS = [claimCases, commitCases, contentCases, replaceCases, listCases, bookmarkCases, errorCases];

/** The cases that every `OffsetStore` must pass. Each calls `setUp` once, and disposes of the backend. */
export function offsetStoreSuite(setUp: () => Promise<OffsetStoreBackend>): ConformanceCase[] {
  const cases: ConformanceCase[] = [];
  const each: Each = (name, test) => {
    const run = async (): Promise<void> => {
      await using backend = await setUp();
      await using store = closing(backend.open());
      await test(backend, store);
    };
    cases.push({ name, run });
  };
  for (const group of GROUPS) group(each);
  return cases;
}
