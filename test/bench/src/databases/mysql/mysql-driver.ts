import { mysql } from 'strandline';
import type { Driver } from '../driver.js';
import { outboxOptions } from '../tenant-rows.js';
import { readWithBareZongji } from './bare-zongji.js';
import { countQuestions } from './gate-questions.js';
import { connectWriter } from './mysql-writer.js';
import { whenStreaming } from './when-streaming.js';

export const mysqlDriver: Driver = {
  source: ({ url, hasTenants }, visibility) =>
    mysql({
      url,
      ...outboxOptions(hasTenants),
      start: 'earliest',
      visibility,
    }),
  readBare: readWithBareZongji,
  whenStreaming,
  countQuestions,
  connectWriter,
};
