import type { ConformanceCase } from '../case.js';
import { erasureCases } from './erasure.js';
import { expiryCases } from './expiry.js';
import { Owner, type Each, type HistoryBackend } from './fixtures.js';
import { readingCases, type HistorySuiteOptions } from './reading.js';
import { writingCases } from './writing.js';

/**
 * The cases that every `HistoryStore` must pass. Each calls `setUp` once, and disposes of the backend. They assume nothing
 * about the size of a segment, only that the store takes the time from this machine's clock.
 */
export function historyStoreSuite(
  setUp: () => Promise<HistoryBackend>,
  options: HistorySuiteOptions = {},
): ConformanceCase[] {
  const cases: ConformanceCase[] = [];
  const each: Each = (name, test) => {
    const run = async (): Promise<void> => {
      await using backend = await setUp();
      await test(await new Owner(backend.open()).claim(), backend);
    };
    cases.push({ name, run });
  };
  for (const group of [writingCases, readingCases, expiryCases, erasureCases]) group(each, options);
  return cases;
}
