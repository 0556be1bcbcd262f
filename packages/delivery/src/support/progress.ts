import {
  RENUMBERED_FIELD,
  type Offset,
  type PositionRange,
  type SourceIdentity,
  type SourceStream,
} from '@strandline/core';
import { z } from 'zod';
import { decodePosition, type DecodedPosition } from './position.js';

/*
 * The stored format of an offset has one extensible part, its `identity`: a map of texts that describes the source's log. The
 * pipeline keeps records of its own in further fields of that map. This file is the only one that knows their names and texts.
 * A replay's offset has its range there too (`recovery`'s `replay/request/range.ts`), and a span of the history has three fields in its own
 * copy of the map (`history/spans.ts` and `generations.ts`).
 */

/** The pipeline's records in an identity. */
export interface Records {
  /** The id of the checkpoint that the offset relies on. An offset that an operator, a repair or an older release saved has none. */
  readonly checkpoint?: string | undefined;
  /**
   * In an offset that a move has saved: the checkpoint that the SQL store had then, or `NO_CHECKPOINT`. One that a reset has replaced
   * has it too. A move or reset of 0.7.0 lacks it.
   */
  readonly movedFrom?: string | undefined;
  /** The events that have settled since the checkpoint. */
  readonly ahead?: Ahead | undefined;
  /** The pause and holds that the owner had applied. */
  readonly controls?: ControlsVersion | undefined;
  /** See `spanEndChecksum` in `recovery`. It may be empty: any value says that the owner has recorded a history. */
  readonly historyMark?: string | undefined;
  /** Dead letters from before a change of `outboxes`, or a move of the offset, lie ahead of the watermark. */
  readonly isRenumbered?: boolean | undefined;
  /** See `KeyTypeWatch`. */
  readonly keyTypes?: string | undefined;
  /** On MySQL and MariaDB, the database in the owner's URL, which need not be the outbox's. */
  readonly urlDatabase?: string | undefined;
  /**
   * `yes` from every owner that has a SQL store. A process of 0.7.0 without one then refuses to start. It would pass the parked events
   * of a key, which count as settled, and ignore the pause and holds.
   */
  readonly lettersWait?: string | undefined;
  /** The address of the last owner's SQL source. See `SourceDatabase.address`. Releases before 0.7.0 record none. */
  readonly ownerAddress?: string | undefined;
  /** The running server behind that address. It can be absent until the owner's first commits. */
  readonly ownerServer?: string | undefined;
  /** Those of the owner that the last confirmed move has fenced. See `fence.ts`. */
  readonly fencedAddress?: string | undefined;
  readonly fencedServer?: string | undefined;
  /** All further addresses that moves have fenced. */
  readonly formerAddresses?: string | undefined;
  /** The environment's id, if the offset has a plain name. Any other name contains it. It is needed when the SQL store is lost. */
  readonly plainId?: string | undefined;
  /** For each table whose ids were reused, the highest of them. It outlasts the SQL store, which has their new keys. */
  readonly reusedUpTo?: string | undefined;
}

export interface Ahead {
  /** The server that the SQL store was on. */
  readonly server: string;
  readonly completed: readonly PositionRange[];
  /** As in `StoredCheckpoint`, for these events too. */
  readonly witnesses?: string | undefined;
}

/** It identifies a pause and holds without naming them, because the offset store must not hold the keys. */
export interface ControlsVersion {
  readonly revision: number;
  readonly entries: number;
}

/** What an offset says about its pipeline. */
export interface Progress extends Records {
  /** The kind of its watermark: the pipeline is in the log, in its start snapshot or in a repair. */
  readonly at: DecodedPosition;
  /**
   * An owner has saved it, so events up to it were delivered. Otherwise it is where an operator, a repair or the first start has
   * placed it, and says nothing about what precedes it. The stores tell the two apart by the revision, which only owners raise.
   */
  readonly isCommitted: boolean;
}

export const NO_CHECKPOINT = 'none';

/** Only in a checkpoint: the scope of the offset's name. See `environment/scope.ts`. */
export const SCOPE_FIELD = 'offsetScope';

const FIELDS: readonly string[] = [
  'checkpoint',
  'movedFrom',
  'ahead',
  'controls',
  'history',
  'keyTypes',
  'urlDatabase',
  'lettersWait',
  'ownerAddress',
  'ownerServer',
  'fencedAddress',
  'fencedServer',
  'formerAddresses',
  'plainId',
  'reusedUpTo',
  SCOPE_FIELD,
  RENUMBERED_FIELD,
];

const aheadSchema = z.object({
  server: z.string(),
  completed: z.array(z.object({ first: z.string(), last: z.string() })),
  witnesses: z.string().optional(),
});

export function decodeProgress({ identity, watermark, revision }: Offset): Progress {
  return { ...recordsOf(identity), at: decodePosition(watermark), isCommitted: revision > 0 };
}

/** The offset as one that an owner has saved. */
export function asCommitted(offset: Offset): Offset {
  return { ...offset, revision: Math.max(1, offset.revision) };
}

export function recordsOf(identity: SourceIdentity): Records {
  const { checkpoint, ahead, controls, history, urlDatabase, [RENUMBERED_FIELD]: renumbered } = identity;
  const [revision = 0, entries = 0] = controls?.split(':').map(Number) ?? [];
  return {
    checkpoint,
    movedFrom: identity['movedFrom'],
    ahead: ahead === undefined ? undefined : aheadOf(ahead),
    controls: controls === undefined ? undefined : { revision, entries },
    historyMark: history,
    keyTypes: identity['keyTypes'],
    isRenumbered: renumbered === undefined ? undefined : renumbered === 'yes',
    urlDatabase,
    ...ownersOf(identity),
  };
}

export function fieldsOf({
  checkpoint,
  movedFrom,
  ahead,
  controls,
  historyMark,
  keyTypes,
  isRenumbered,
  urlDatabase,
  lettersWait,
  ownerAddress,
  ownerServer,
  fencedAddress,
  fencedServer,
  formerAddresses,
  plainId,
  reusedUpTo,
}: Records): SourceIdentity {
  return {
    ...(ownerAddress !== undefined && { ownerAddress }),
    ...(ownerServer !== undefined && { ownerServer }),
    ...(fencedAddress !== undefined && { fencedAddress }),
    ...(fencedServer !== undefined && { fencedServer }),
    ...(formerAddresses !== undefined && { formerAddresses }),
    ...(plainId !== undefined && { plainId }),
    ...(reusedUpTo !== undefined && { reusedUpTo }),
    ...(lettersWait !== undefined && { lettersWait }),
    ...(urlDatabase !== undefined && { urlDatabase }),
    ...(keyTypes !== undefined && { keyTypes }),
    ...(historyMark !== undefined && { history: historyMark }),
    ...(isRenumbered !== undefined && { [RENUMBERED_FIELD]: isRenumbered ? 'yes' : 'no' }),
    ...(controls && { controls: `${String(controls.revision)}:${String(controls.entries)}` }),
    ...(checkpoint !== undefined && { checkpoint }),
    ...(movedFrom !== undefined && { movedFrom }),
    ...(ahead && { ahead: JSON.stringify(ahead) }),
  };
}

/** The records about the owners, which outlast every change of the positions. */
export function ownersOf(identity: SourceIdentity = {}): Records {
  const { lettersWait, ownerAddress, ownerServer, fencedAddress, fencedServer, formerAddresses, plainId } =
    identity;
  const owners = { ownerAddress, ownerServer, fencedAddress, fencedServer, formerAddresses, plainId };
  return { ...owners, lettersWait, reusedUpTo: identity['reusedUpTo'] };
}

/** The identity that an owner saves: the log's present one with these records, and the others that its claim has recorded. */
export function ownerIdentity(stream: SourceStream, records: Records): SourceIdentity {
  const { identity } = stream.offset;
  const { ownerServer: _server, ...claimed } = {
    ...ownersOf(identity),
    urlDatabase: identity['urlDatabase'],
  };
  const reusedUpTo = records.reusedUpTo ?? claimed.reusedUpTo;
  return { ...stream.identity, ...fieldsOf({ ...records, ...claimed, reusedUpTo }) };
}

/** Whether the SQL store had a checkpoint when this offset was saved or moved. */
export function hadCheckpoint(identity: SourceIdentity): boolean {
  const { checkpoint, movedFrom, controls, lettersWait } = recordsOf(identity);
  if (checkpoint !== undefined) return true;
  // A move of 0.7.0 keeps these two from the last commit of an owner with a SQL store.
  if (movedFrom === undefined) return controls !== undefined && lettersWait !== undefined;
  return movedFrom !== NO_CHECKPOINT;
}

/** Whether the offset is a replay's. */
export function isOfReplay(identity: SourceIdentity): boolean {
  return 'replay' in identity;
}

/** Only the source's own fields. */
export function withoutRecords(identity: SourceIdentity): SourceIdentity {
  return Object.fromEntries(Object.entries(identity).filter(([field]) => !FIELDS.includes(field)));
}

/** Changes some records. One that is given as `undefined` is removed. */
export function withRecords(identity: SourceIdentity, change: Records): SourceIdentity {
  return { ...withoutRecords(identity), ...fieldsOf({ ...recordsOf(identity), ...change }) };
}

/** Removes the reference to a checkpoint. An offset without it applies regardless of the store's checkpoint. */
export function unbound(identity: SourceIdentity): SourceIdentity {
  return withRecords(identity, { checkpoint: undefined, movedFrom: undefined, ahead: undefined });
}

/** The identity for an offset that an operator puts in place of another. The pause, the holds, the dead letters and the last owner stay the same. */
export function replacing(saved: Offset | null, identity: SourceIdentity): SourceIdentity {
  const { controls, urlDatabase } = recordsOf(saved?.identity ?? {});
  const { lettersWait } = saved?.identity ?? identity;
  const records = { controls, ...ownersOf(saved?.identity), lettersWait, urlDatabase };
  return withRecords(unbound(identity), records);
}

/** Checkpoints are ordered by the epoch and revision of the commit that wrote them. */
export function checkpointId(epoch: number, revision: number): string {
  return `${String(epoch)}.${String(revision)}`;
}

export function parseCheckpointId(id: string): { readonly epoch: number; readonly revision: number } {
  const [epoch = 0, revision = 0] = id.split('.').map(Number);
  return { epoch, revision };
}

/** A record that cannot be read counts as absent, which only repeats its events. */
function aheadOf(text: string): Ahead | undefined {
  try {
    return aheadSchema.safeParse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}
