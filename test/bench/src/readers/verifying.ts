import { definePipeline, postgres, type Pipeline } from 'strandline';
import { PUBLICATION } from '../databases/postgres/outbox.js';
import { peakMib } from './peak.js';
import { lettersAt, offsetsFor, QUIET } from './pipeline-parts.js';

export interface VerifyingSettings {
  readonly name: string;
  readonly url: string;
  /** Of the offset files. */
  readonly directory: string;
}

export interface Verification {
  readonly milliseconds: number;
  readonly peakMib: number;
  readonly rows: number;
  readonly missing: readonly string[];
}

export function verifiedPipeline({ name, url, directory }: VerifyingSettings): Pipeline {
  const outbox = { table: 'outbox', id: 'id', key: 'key', payload: 'payload' };
  return definePipeline({
    name,
    source: postgres({ url, slot: name, publication: PUBLICATION, outbox }),
    offsets: offsetsFor({ kind: 'file', directory }),
    deadLetters: lettersAt(url),
    history: {},
    log: QUIET,
    handle: () => undefined,
  });
}

export async function runVerify(settings: VerifyingSettings): Promise<Verification> {
  await using pipeline = verifiedPipeline(settings);
  const missing: string[] = [];
  const begun = performance.now();
  const { rows } = await pipeline.verify({
    onMissing: (found) => missing.push(...found.map(({ id }) => id)),
  });
  return { milliseconds: performance.now() - begun, peakMib: peakMib(), rows, missing };
}
