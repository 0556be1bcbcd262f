import type { LogState, Position } from '@strandline/core';
import { bytesBetween, comparePositions, logPosition } from '../position/position.js';
import { openSession } from '../continuity/session.js';
import { isOtherProgram } from '../catalog/slot-owner.js';
import { applicationNamePrefix } from '../connection/connection.js';
import { flushedEnd } from '../catalog/wal.js';
import type { SessionRequest } from '../continuity/session-request.js';

/** The range of the log that the pipeline can read. Creates nothing, and does not read from the slot. */
export async function inspectLog(request: SessionRequest, pipeline: string): Promise<LogState> {
  const { identity, slot, sql } = await openSession(request, null);
  try {
    const head = logPosition(await flushedEnd(sql), 0);
    const { age } = request.config.retention ?? { age: 0 };
    const prefix = applicationNamePrefix(pipeline);
    const reader = slot?.reader ?? null;
    const safeBytes = slot?.safeBytes ?? null;
    return {
      identity,
      head,
      earliest: slot === null ? null : logPosition(slot.confirmed, 0),
      isOwned: reader !== null && !isOtherProgram(reader, prefix),
      retainedBytes: slot?.retainedBytes ?? null,
      safeBytes: safeBytes === null ? null : Math.max(0, safeBytes),
      ...(age !== null && { retention: age }),
      bytesBehind: (position: Position) => bytesBetween(position, head),
      compare: (a, b) => comparePositions(a, b),
    };
  } finally {
    await request.connector.release(sql);
  }
}
