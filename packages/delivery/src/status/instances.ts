import type { InstanceReport } from '@strandline/core';
import { mergeDetails } from './aggregate.js';
import { readInstanceDetails, type InstanceDetails } from './instance-details.js';

/** A process that runs the pipeline, as the status report shows it. */
export interface Instance extends Omit<InstanceReport, 'details' | 'reportedAt'> {
  /** Null if another release wrote them in a format that this one cannot read. */
  readonly details: InstanceDetails | null;
}

export interface Instances {
  readonly owner: Instance | null;
  /**
   * For a partitioned log, all processes that own partitions, of which `owner` started first. Otherwise only `owner`.
   */
  readonly owners: readonly Instance[];
  readonly standbys: readonly Instance[];
  /** Processes that are starting, stopping or failed, or that have lost ownership without noticing yet. */
  readonly others: readonly Instance[];
}

/** @param epoch the saved offset's epoch; null if there is no offset or the store is unreachable */
export function sortInstances(reports: readonly InstanceReport[], epoch: number | null): Instances {
  const all = reports.map(instanceOf).sort((a, b) => (a.startedAt < b.startedAt ? -1 : 1));
  const owns = (one: Instance): boolean =>
    one.epoch !== null &&
    one.epoch >= (epoch ?? 0) &&
    (one.state === 'running' || (one.state === 'stopping' && (one.details?.source ?? null) !== null));
  const [newest] = all.filter(owns).sort((a, b) => (b.epoch ?? 0) - (a.epoch ?? 0));
  const sharing = all.filter(shares);
  const owners = sharing.length > 0 ? sharing : newest === undefined ? [] : [newest];
  const standbys = all.filter(({ state }) => state === 'standby');
  const others = all.filter((one) => !owners.includes(one) && !standbys.includes(one));
  return { owner: owners[0] ?? null, owners, standbys, others };
}

/** Each partition has its own epoch, so a process's report of its partitions is accepted without comparing epochs. */
function shares({ state, details }: Instance): boolean {
  return (state === 'running' || state === 'stopping') && (details?.partitions ?? []).length > 0;
}

function instanceOf({ id, host, pid, state, epoch, startedAt, details }: InstanceReport): Instance {
  return { id, host, pid, state, epoch, startedAt, details: readInstanceDetails(details) };
}

/** Merges the details that the owners report. Null if none has readable details. */
export function detailsOf({ owners }: Pick<Instances, 'owners'>): InstanceDetails | null {
  const all = owners.flatMap(({ details }) => (details === null ? [] : [details]));
  return all.length === 0 ? null : mergeDetails(all);
}
