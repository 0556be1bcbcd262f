import type { Position } from '@strandline/core';
import { DryRunWork } from './dry-run-work.js';
import { HandlerWarnings } from './handler-warnings.js';
import { HandlerWork } from './handler-work.js';
import { selectionOf, type Handover } from '../handover/handover.js';
import { openReplay, sieved, type OpenedReplay, type OpenReplayRequest } from '../reading/open-replay.js';
import type { ReplayRange } from '../request/range.js';
import { ReplayStream } from '../reading/replay-stream.js';
import type { Tally } from '../report/tally.js';
import type { ReplayWork } from '../report/replay.js';

/** A replay of one log or of several partitions that is ready to start or resume. */
export interface OpenedWork extends Omit<OpenedReplay, 'range' | 'offset'> {
  readonly range: Pick<ReplayRange, 'after' | 'until' | 'server'>;
  /** Where this attempt starts. For a resumed replay that is inside the range. */
  readonly start: Position;
  /** @param tally counts the events that are handled, or that a dry run finds */
  work(tally: Tally, handover?: Handover | null): ReplayWork;
}

/** Opens a replay as `openReplay` does, and throws its errors. */
export type OpenWork = (replay: OpenReplayRequest) => Promise<OpenedWork>;

/** For a single log. */
export const openWork: OpenWork = async (replay) => {
  const opened = await openReplay(replay);
  const { reader, range, offset } = opened;
  return {
    ...opened,
    start: offset?.watermark ?? range.after,
    work: (tally, handover = null) => {
      const selection = sieved(selectionOf(replay.config, handover, reader), replay, reader);
      const filter = { ...replay.request.filter, ...selection, tally };
      if (offset === null)
        return new DryRunWork(reader, range, filter, tally, new HandlerWarnings(replay, reader, tally));
      const stream = new ReplayStream({ reader, offset, range, filter });
      return new HandlerWork({ ...replay, stream, tally, handover });
    },
  };
};
