import { failWith, pasteable, StrandlineError } from '@strandline/core';
import { withDeadline } from '@strandline/core/timing';
import { internalsOf, type Pipeline, type Standing } from '@strandline/pipeline';
import type { Configured } from '../init/configured.js';
import { FIRST_START_CHECK, isOfDatabase, isUnproved, REHEARSAL_CHECK } from '../init/report.js';
import { examine, type ComponentFinding, type Examination } from '../inspect/examine.js';
import { firstLineOf, isStrandlineError } from '../output/print-error.js';

/* `setup` has no rules of its own about a start. It runs the start's checks, and counts one that cannot be made as a failure. */

/** Milliseconds. An offset store that hangs must not keep the line from being drawn. */
const STORE_TIMEOUT = 10_000;

/** The checks of the offset store without which no offset is saved. The others concern its durability. */
const SAVES_OFFSETS = /^(offsets|redis-(version|role|cluster|commands)|file-directory)$/;
/** The dry run of the source's start. */
const DRY_START = /^(postgres|mysql)-offset$/;

/** A set-up fails with this check, but the pipeline starts. It would stop only at a gap. */
const KNOWN_ORDER = /^(postgres|mysql|pipeline)-order$/;

const ASKS_FIRST = ['pipeline-environment', FIRST_START_CHECK];

/** Whether the pipeline is not known to start. A receiver that is down only delays its events. */
export function stopsStart(finding: ComponentFinding): boolean {
  const { result, check } = finding;
  if (result !== 'fail') return DRY_START.test(check) && isUnproved(finding);
  return (
    (isOfDatabase(finding) && !KNOWN_ORDER.test(check)) ||
    check === FIRST_START_CHECK ||
    check === REHEARSAL_CHECK ||
    SAVES_OFFSETS.test(check)
  );
}

/** Of all that a start needs, only a directory depends on the machine, and a set-up often runs on another. */
export function machineNotes(failures: readonly Examination[]): string[] {
  return failures
    .filter(({ findings }) => findings.some(({ check }) => check === 'file-directory'))
    .map(
      ({ pipeline }) =>
        `The offsets directory of ${pipeline} was checked on this machine, and setup has not stopped for it. If the pipeline runs on another, run setup or doctor there.`,
    );
}

/** Null if a store does not answer, or refuses. The checks that follow report that. */
export function unlessUnreachable<T>(ask: () => Promise<T>): Promise<T | null> {
  return withDeadline(STORE_TIMEOUT, ask, () => new Error('no response')).catch(() => null);
}

/** The question about its environment with which a start would stop. */
export async function doubtOf(one: Configured): Promise<Standing['doubt']> {
  return (await unlessUnreachable(async () => one.standing?.()))?.doubt ?? null;
}

/** What a start without a starting line would find, or its refusal. `unknown` if a store does not answer. */
export async function judgeFirstStart(one: Configured): Promise<'first' | 'has run' | 'unknown' | Error> {
  try {
    const isFirst = await withDeadline(
      STORE_TIMEOUT,
      (signal) => one.checkFirstStart(signal),
      () => new Error('no response'),
    );
    return isFirst ? 'first' : 'has run';
  } catch (error) {
    if (!isStrandlineError(error)) return 'unknown';
    return error.code === 'PIPELINE_IDENTITY' || error.code === 'PIPELINE_STORE_BEHIND' ? error : 'unknown';
  }
}

/** The checks of `doctor`, one pipeline at a time, and then those that read the whole outbox. */
export async function examineStarts(pipelines: readonly Pipeline[]): Promise<Examination[]> {
  const examinations: Examination[] = [];
  for (const pipeline of pipelines) {
    const all = (await examine(pipeline)).findings;
    // A start that stops with such a question never reaches the source, whose remedies would presume the answer.
    const isRefused = all.some(({ check, result }) => ASKS_FIRST.includes(check) && result === 'fail');
    const findings = isRefused ? all.filter(({ check }) => !DRY_START.test(check)) : all;
    const rehearsed = findings.some(stopsStart) ? [] : await rehearse(pipeline);
    examinations.push({ pipeline: pipeline.name, findings: [...findings, ...rehearsed] });
  }
  return examinations;
}

async function rehearse(pipeline: Pipeline): Promise<ComponentFinding[]> {
  try {
    await internalsOf(pipeline)?.rehearseStart(new AbortController().signal);
    return [];
  } catch (error) {
    const verdict =
      error instanceof StrandlineError
        ? failWith(error as StrandlineError)
        : { found: 'a start would fail', remedy: firstLineOf(error) };
    const finding: ComponentFinding = {
      place: 'pipeline',
      /** Appears if a start would stop at the rows since the set-up, or refuse the repair of a gap. Only `setup` and `init` make this check. */
      check: 'setup-start',
      why: 'A first start, a change of server and a repair depend on the rows that are in the outbox.',
      ...verdict,
      result: 'fail',
    };
    return [pasteable(finding, pipeline.name)];
  }
}
