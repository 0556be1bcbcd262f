import type { InstanceReport } from '@strandline/core';
import { errorText, type Instance, type StoreFacts } from '@strandline/pipeline';
import type { PipelineSnapshot } from './collect.js';
import { valueOf } from './query.js';

/**
 * The processes that have failed, the latest first. A failure is outdated if the offset has changed since. If a start fails at
 * 12:00:00 and `setup --reset` runs at 12:00:20, then `status` must not advise another reset at 12:00:30.
 */
export function failuresOf(
  processes: readonly Instance[],
  snapshot: PipelineSnapshot,
): StoreFacts['failures'] {
  const changes = [valueOf(snapshot.offset)?.savedAt, snapshot.replacedAt];
  const latestFirst = (a: InstanceReport, b: InstanceReport): number =>
    Date.parse(b.reportedAt) - Date.parse(a.reportedAt);
  return (valueOf(snapshot.instances) ?? [])
    .filter(({ state }) => state === 'failed')
    .sort(latestFirst)
    .map(({ id, host, pid, reportedAt }) => {
      const { error = null, fault } = processes.find((one) => one.id === id)?.details ?? {};
      return {
        ...fault,
        process: `${host} (pid ${String(pid)}) at ${reportedAt}`,
        // The short form ends with the beginning of the remedy.
        error: error && errorText({ ...error, message: fault?.message ?? error.message }),
        isOutdated: changes.some((at) => at !== undefined && Date.parse(at) > Date.parse(reportedAt)),
      };
    });
}
