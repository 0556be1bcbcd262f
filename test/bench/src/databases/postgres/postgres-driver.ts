import { postgres } from 'strandline';
import type { Driver } from '../driver.js';
import { outboxOptions } from '../tenant-rows.js';
import { readWithBareLibrary } from './bare-library.js';
import { countQuestions } from './gate-questions.js';
import { PUBLICATION } from './outbox.js';
import { connectWriter } from './postgres-writer.js';

export const postgresDriver: Driver = {
  source: ({ url, reader, hasTenants }, visibility) =>
    postgres({
      url,
      ...outboxOptions(hasTenants),
      slot: reader,
      publication: PUBLICATION,
      create: false,
      visibility,
    }),
  readBare: readWithBareLibrary,
  // A pipeline has started when it streams.
  whenStreaming: () => Promise.resolve(),
  countQuestions,
  connectWriter,
};
