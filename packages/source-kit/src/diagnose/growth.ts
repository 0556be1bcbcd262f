import { bytesText, pass, warn, type Verdict } from '@strandline/core';

export const GROWTH_WHY =
  'Outbox rows stay until something deletes them. The history remembers their ids for as long, and verify reads them all.';

interface Growth {
  /** The outbox tables, for the message. */
  readonly names: string;
  /** The server's estimates for all of them. */
  readonly rows: number;
  readonly bytes: number;
  /** Whether this pipeline has the option `prune`. */
  readonly prunes: boolean;
  /** The statements that the pipeline's role needs to delete the rows; empty if it may. */
  readonly grants: string;
  /** Whether the server shows that something deletes rows, such as another pipeline or a job. */
  readonly hasDeletes: () => Promise<boolean>;
}

/** Never a failure: the pipeline runs however large the table is. */
export async function growthVerdict({
  names,
  rows,
  bytes,
  prunes,
  grants,
  hasDeletes,
}: Growth): Promise<Verdict> {
  const size = `${names}: about ${String(rows)} rows, ${bytesText(bytes)}`;
  if (prunes)
    return grants === ''
      ? pass(`${size}; this pipeline prunes them`)
      : warn(`${size}; prune is set, but this user may not delete them`, grants);
  if (rows === 0) return pass(`${names}: no rows yet`);
  if (await hasDeletes()) return pass(`${size}; rows get deleted`);
  // Every pipeline gets the caveat: the hook may come from `load`, or belong to another pipeline on this outbox.
  return warn(
    `${size}, and no sign that anything deletes them: the outbox grows without limit`,
    'If you rebuild from this outbox, keep the rows: pruning ends rebuilds for good (docs/guides/cleaning-up.md#pruning-and-rebuilds).\n' +
      "Otherwise add prune: { keep: '7d' } to the pipeline, with createdAt: '<column>' unless the rows have their time in created_at." +
      (grants === '' ? '' : `\n${grants}`),
  );
}
