import { pasteable, type Finding } from '@strandline/core';
import { isRefusedLogin, type Pipeline } from '@strandline/pipeline';
import { createLog } from '../output/log.js';
import { collectState, startRefusalOf } from './collect.js';
import { query, valueOf, type QueryResult } from './query.js';
import { reportOf, type StatusReport } from './report.js';
import { withOneCause, withOneLogin } from './one-cause.js';

/** The components that a finding can concern, in output order. */
export const COMPONENTS = ['pipeline', 'source', 'offsets', 'deadLetters', 'handler'] as const;
export type Component = (typeof COMPONENTS)[number];

export interface ComponentFinding extends Finding {
  readonly place: Component;
}

/** The findings for one pipeline. `--json` prints this object. */
export interface Examination {
  readonly pipeline: string;
  readonly findings: readonly ComponentFinding[];
}

/**
 * Milliseconds allowed for all checks of a component. This exceeds the component's own query timeouts, so that one
 * slow query does not discard the other results.
 */
const QUERY_TIMEOUT = 20_000;

const LABELS: Readonly<Record<Component, string>> = {
  pipeline: 'the pipeline',
  source: 'the source',
  offsets: 'the offset store',
  deadLetters: 'the dead-letter table',
  handler: 'the handler',
};

const CHECKS: Readonly<Record<Component, string>> = {
  pipeline: 'pipeline',
  source: 'source',
  offsets: 'offsets',
  handler: 'handler',
  deadLetters: 'letters',
};

type Check = (signal: AbortSignal) => Promise<readonly Finding[]>;

/** One at a time, because each takes connections, slots and WAL senders that the checks of the others would find missing. */
export async function examineAll(pipelines: readonly Pipeline[]): Promise<Examination[]> {
  const examinations: Examination[] = [];
  for (const pipeline of pipelines) examinations.push(await examine(pipeline));
  return examinations;
}

/** Runs the checks of the pipeline, its source, its stores and its handlers. Read-only. */
export async function examine(pipeline: Pipeline): Promise<Examination> {
  const { name, offsets, deadLetters, handlerParts } = pipeline;
  // Only the source's checks wait for this, so that an unreachable store is waited for once.
  const state = collectState(pipeline);
  const log = createLog('silent');
  const checks: readonly (readonly [Component, Check])[] = [
    ['pipeline', () => Promise.resolve(pipeline.diagnose())],
    ['pipeline', () => pipeline.bookmarks.diagnose()],
    ['pipeline', (signal) => pipeline.diagnoseStores({ signal, log })],
    [
      'source',
      async (signal) => {
        const snapshot = await state;
        const request = {
          ...{
            pipeline: name,
            signal,
            log,
            offset: valueOf(snapshot.offset),
            lag: lagOf(reportOf(snapshot)),
          },
          ...('error' in snapshot.offset && { start: null }),
        };
        return pipeline.diagnoseSource(request);
      },
    ],
    ['offsets', async () => (await offsets.diagnose?.(name)) ?? []],
    ['deadLetters', async () => (await deadLetters?.diagnose()) ?? []],
    ...handlerParts.map((part): readonly [Component, Check] => [
      'handler',
      async (signal) => (await part.diagnose?.({ pipeline: name, signal, log })) ?? [],
    ]),
  ];
  const found = await Promise.all(
    checks.map(async ([place, check]) => findingsOf(place, await query(check, QUERY_TIMEOUT))),
  );
  const findings = await withOneLogin(withOneCause(found.flat()), () => startRefusalOf(pipeline));
  return { pipeline: name, findings: findings.map((finding) => pasteable(finding, name)) };
}

/** The lag in seconds. Without an owner, the age of the saved offset serves as the estimate. */
function lagOf({ lag, offset, owner, unasked }: StatusReport): number | null {
  if (owner !== null || unasked.some(({ place }) => place === 'offsets')) return lag.seconds;
  return lag.seconds ?? offset?.age ?? null;
}

function findingsOf(place: Component, result: QueryResult<readonly Finding[]>): readonly ComponentFinding[] {
  if ('value' in result) return result.value.map((finding) => ({ place, ...finding }));
  const { code, message, ...more } = result.error;
  return [
    {
      place,
      check: CHECKS[place],
      result: 'fail',
      found: `cannot query ${LABELS[place]}${code === null ? '' : `: ${code}`}`,
      why: 'The pipeline depends on it, and its checks could not run.',
      ...(code !== null && (/^(PG|MYSQL)_/.test(code) || isRefusedLogin(code)) && { causeCode: code }),
      ...more,
      remedy: message,
    },
  ];
}
