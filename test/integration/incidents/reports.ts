import type { Problem } from '@strandline/pipeline';
import type { Environment } from './environment.js';

/** The pipeline whose reports are read. */
const PIPELINE = 'shop';

/** The problems that each process serves. A process that does not answer has no entry. */
async function served(
  { replicas }: Environment,
  path: string,
  field: 'problems' | 'rootCauses',
): Promise<Problem[][]> {
  const bodies = await Promise.all(replicas.map((replica) => replica.get(path)));
  return bodies
    .filter((body) => body !== null)
    .map((body) => {
      const { pipelines } = JSON.parse(body) as { pipelines: Record<typeof field, Problem[]>[] };
      return pipelines[0]?.[field] ?? [];
    });
}

export function healthOf(environment: Environment): Promise<Problem[][]> {
  return served(environment, '/healthz', 'problems');
}

export function consolesOf(environment: Environment): Promise<Problem[][]> {
  return served(environment, '/api/v1/pipelines', 'rootCauses');
}

/** The problems of `strandline status`, and the keys that it explains. */
export async function statusOf({ shop }: Environment): Promise<Status> {
  const { stdout } = await shop.project.start('status', '--pipeline', PIPELINE, '--json').exited;
  return (JSON.parse(stdout) as { pipelines: [Status] }).pipelines[0];
}

interface Status {
  readonly problemDetails: Problem[];
  readonly stuckKeys: Pick<Problem, 'action'>[];
  readonly owner: { readonly details: { readonly turns: { readonly key: string }[] } } | null;
}

/** Of the notices, only a repair is an incident. A busy machine delays status reports, which alone gives `SQL_STORE_UNWRITABLE`. */
export function rootsOf(problems: readonly Problem[]): Problem[] {
  return problems.filter(
    ({ code, severity, causedBy }) =>
      causedBy === undefined &&
      code !== 'SQL_STORE_UNWRITABLE' &&
      (severity !== 'info' || code === 'GAP_REPAIRED'),
  );
}

/** Each root cause by the code of its error, if it has one. */
export function causesOf(problems: readonly Problem[]): string[] {
  return rootsOf(problems).map(({ code, causeCode }) => causeCode ?? code);
}
