import { NO_DETAILS, type InstanceDetails, type PipelineStatus } from '@strandline/pipeline';

/** The status of an idle, healthy pipeline. */
/** The counters that the console samples. */
export const NO_TOTALS = {
  admitted: 0,
  settled: 0,
  retries: 0,
  succeeded: 0,
  lettersStored: { overflow: 0 },
};

export function statusWith(overrides: Partial<PipelineStatus> = {}): PipelineStatus {
  return {
    repairing: false,
    repairs: 0,
    lastRepair: null,
    name: 'orders',
    state: 'running',
    owned: true,
    paused: null,
    watermark: '0/1:0',
    savedWatermark: '0/1:0',
    unsaved: 0,
    offsetsReached: true,
    notOpened: null,
    epoch: 1,
    offsetsAvailable: true,
    source: { state: 'streaming', lagBytes: 0, reconnects: 0 },
    stuckTurns: [],
    releasing: [],
    overflowing: 0,
    heldReleased: 0,
    fullKeys: [],
    lettersAvailable: true,
    suspecting: false,
    prune: null,
    threads: null,
    window: { events: 10_000, bytes: 67_108_864 },
    settledBefore: null,
    oldestCommit: null,
    newestCommit: null,
    unsettled: 0,
    bytes: 0,
    strands: 0,
    running: 0,
    stuck: 0,
    backoff: 0,
    exhausted: 0,
    halted: 0,
    held: 0,
    parked: 0,
    settled: 0,
    succeeded: 0,
    parkedEvents: 0,
    skippedEvents: 0,
    filtered: 0,
    ignored: 0,
    hungCalls: [],
    breaker: null,
    ...overrides,
  };
}

/** The report that goes with a status. */
export function detailsOf(status: PipelineStatus): InstanceDetails {
  const { source, releasing } = status;
  return {
    ...NO_DETAILS,
    ...status,
    prune: null,
    partitions: null,
    fullKeys: [],
    source: source && { lagEvents: null, ...source },
    releasing: releasing.length,
  };
}
