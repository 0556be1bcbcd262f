import { letterRecord } from '@strandline/pipeline';
import type { PipelineFlags } from '../../command-kit/options.js';
import { writtenToReader } from '../../output/streams.js';
import { amount, json } from '../../output/text.js';
import { countsLine } from './letter-record.js';
import {
  filterOf,
  UNRESOLVED,
  type DeadLetterContext,
  type FilterOptions,
  type StateOption,
} from './options.js';

export interface ExportOptions extends PipelineFlags, FilterOptions {
  readonly state: StateOption;
  readonly limit?: number;
}

/** Prints full dead letters as JSON lines, in order within each key. The count goes to stderr. */
export async function exportLetters(
  { pipeline, client, streams }: DeadLetterContext,
  options: ExportOptions,
): Promise<void> {
  const { state, limit = Infinity } = options;
  const filter = filterOf(options);
  const query = state === 'unresolved' || state === 'all' ? filter : { ...filter, state };
  let count = 0;
  for await (const letter of client.export(query)) {
    if (state === 'unresolved' && !UNRESOLVED.includes(letter.state)) continue;
    if (count >= limit) break;
    if (!(await writtenToReader(streams.stdout, json(letterRecord(letter))))) return;
    count += 1;
  }
  streams.stderr.write(
    `Exported ${amount(count, 'dead letter')}.\n${countsLine(pipeline, await client.counts())}`,
  );
}
