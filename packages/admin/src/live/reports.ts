import { readThrown, type InstanceReport } from '@strandline/core';
import { within } from '@strandline/core/timing';
import {
  detailsOf,
  problemsOf,
  sortInstances,
  type InstanceDetails,
  type Pipeline,
  type Problem,
  type StoreFacts,
} from '@strandline/pipeline';

/** Milliseconds after which the reports are read again, for which a request waits for them, and after which they count as unknown. */
const REFRESH_AFTER = 900;
const WAIT = 2_000;
const STALE_AFTER = 5_000;

/** What is known of a pipeline that other processes own, wholly or in part. */
export interface OwnersReport {
  /** Null if no owner reports, or the reports cannot be read. The problems then say so. */
  readonly details: InstanceDetails | null;
  readonly problems: readonly Problem[];
  /** Such as `web-2 (pid 7)`. */
  readonly owners: readonly string[];
}

interface Read {
  /** On the monotonic clock. */
  readonly at: number;
  /** A string is the reason why they could not be read. */
  readonly reports: readonly InstanceReport[] | string;
}

/**
 * Reads the owners' reports, as `strandline status` does. A standby's own report is all zeros, and behind a load balancer the
 * operator cannot choose which process answers. It reads only while a client asks, and once a second for all of them.
 */
export class Reports {
  readonly #read = new Map<Pipeline, Read>();
  readonly #reading = new Map<Pipeline, Promise<void>>();

  /** Makes `of` current, unless the store is slow. */
  async refresh(pipeline: Pipeline): Promise<void> {
    if (!isSoleOwner(pipeline)) await within(WAIT, this.#start(pipeline));
  }

  /** Null if this process's own report is the whole truth. */
  of(pipeline: Pipeline): OwnersReport | null {
    if (isSoleOwner(pipeline)) return null;
    void this.#start(pipeline);
    const read = this.#read.get(pipeline);
    const reports =
      read === undefined || performance.now() - read.at > STALE_AFTER ? 'no answer yet' : read.reports;
    const instances = sortInstances(typeof reports === 'string' ? [] : reports, null);
    const { owners, standbys } = instances;
    if (pipeline.status().owned && owners.length <= 1) return null;
    const details = detailsOf(instances);
    const stores: StoreFacts = {
      errors: typeof reports === 'string' ? [{ place: 'reports', error: reports }] : [],
      noOwner:
        typeof reports === 'string' || owners.length > 0
          ? null
          : standbys.length > 0
            ? 'standbys only'
            : 'stopped',
      hasUnreadableOwner: owners.length > 0,
      ...{
        pausedBy: null,
        heldKeys: null,
        replayHolds: [],
        parkedKeys: null,
        failures: [],
        unownedPartitions: null,
      },
    };
    const process = {
      state: 'running',
      owned: details?.source !== null,
      notOpened: details?.notOpened ?? null,
      offsetsReached: true,
    } as const;
    return {
      details,
      problems: problemsOf({ ...process, name: pipeline.name, details, ...(details === null && { stores }) }),
      owners: owners.map(({ host, pid }) => `${host} (pid ${String(pid)})`),
    };
  }

  /** The details of the whole pipeline; null if they are unknown. */
  async details(pipeline: Pipeline): Promise<InstanceDetails | null> {
    await this.refresh(pipeline);
    const report = this.of(pipeline);
    return report === null ? pipeline.details() : report.details;
  }

  #start(pipeline: Pipeline): Promise<void> {
    if (performance.now() - (this.#read.get(pipeline)?.at ?? -Infinity) < REFRESH_AFTER)
      return Promise.resolve();
    const reading =
      this.#reading.get(pipeline) ?? this.#load(pipeline).finally(() => this.#reading.delete(pipeline));
    this.#reading.set(pipeline, reading);
    return reading;
  }

  async #load(pipeline: Pipeline): Promise<void> {
    const at = performance.now();
    try {
      this.#read.set(pipeline, { at, reports: await pipeline.offsets.instances.list(pipeline.name) });
    } catch (error) {
      this.#read.set(pipeline, {
        at: performance.now(),
        reports: readThrown(error).code ?? 'an unexpected error',
      });
    }
  }
}

function isSoleOwner(pipeline: Pipeline): boolean {
  const { owned, partitions } = pipeline.status();
  return owned && partitions === undefined;
}
