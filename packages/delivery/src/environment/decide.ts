import {
  StrandlineError,
  type OffsetSeed,
  type OperationCheckpoints,
  type SourceIdentity,
} from '@strandline/core';
import { relationTo } from '../checkpoint/log-relation.js';
import { checkpointEpoch, progressOf } from '../checkpoint/progress.js';
import type { Doubt } from '../config/environment-port.js';
import { formerAddresses, isFenced } from '../support/fence.js';
import { hadCheckpoint, isOfReplay, parseCheckpointId, recordsOf, SCOPE_FIELD } from '../support/progress.js';
import { definedPipelines } from './defined.js';
import { databaseIn, fitOf, isReached, placeOf, type Fit, type Here, type Place } from './place.js';
import * as ask from './questions.js';
import { recordBeforeStart, type EnvironmentRecord, type Stored } from './record.js';
import { joinName, PLAIN } from './scope.js';
import {
  findOffsets,
  findResets,
  hasRows,
  identify,
  lastOffset,
  readsSameOutbox,
  unlessTransient,
  type FoundOffset,
  type Surroundings,
} from './surroundings.js';

/*
 * The questions of docs/guides/environments.md, in their order. The SQL store records which environment this is, and where. In the same place
 * a pipeline continues, and anywhere else it asks. Nothing in this file writes.
 */

export interface Decision {
  readonly here: Here;
  readonly stored: Stored;
  /** The record as it is stored, or as it follows from what an earlier release has stored. */
  readonly record: EnvironmentRecord;
  /** That of the offset's name. Null for a new pipeline. */
  readonly scope: string | null;
  readonly doubt: Doubt | null;
  /** The record or the offset is another place's, as in a copy. */
  readonly isElsewhere: boolean;
  /** The offset under that name, if it was found. */
  readonly offset?: OffsetSeed | null;
  /** Without a record: the offset that a declared failover would continue. */
  readonly candidate?: FoundOffset;
}

export async function decide(around: Surroundings): Promise<Decision> {
  const { name, records } = around;
  // The source comes first. If the URL is wrong, its error says more than the SQL store's would.
  const here = await identify(around);
  const read = (): Promise<Stored> => records.read(name, () => Promise.resolve(here));
  const stored = await read();
  if (stored.scope !== null) return withRecord(around, here, stored, stored.scope);
  const decision = await withoutRecord(around, here, stored);
  if (decision.doubt === null) return decision;
  // Lost grants hide the record, as after the rename of a MySQL database. They must not lead to a remedy that replaces the store.
  const checkpoints: OperationCheckpoints | undefined = around.deadLetters.checkpoints;
  if (decision.doubt.awaitsSetup !== true) await checkpoints?.refuseHidden?.();
  // The offset that was found may be that of a process which has just made the first start.
  const since = await read();
  return since.scope === null ? decision : withRecord(around, here, since, since.scope);
}

/** The pipeline has run with this SQL store. */
async function withRecord(
  around: Surroundings,
  here: Here,
  stored: Stored,
  scope: string,
): Promise<Decision> {
  const checkpoint = stored.owner?.checkpoint ?? null;
  // Commands on the SQL store work while the offset store is down. A start looks at the offset again when it claims it.
  const offset = await lastOffset(around.offsets, joinName(around.name, scope)).catch(unlessFailed);
  const known = stored.record ?? derive(here, checkpoint, offset);
  // A disk copy may predate the first start that has recorded an address. The offset then has it.
  const record =
    known.addresses === null && offset !== null ? { ...placeOf(offset), seed: known.seed } : known;
  const found = { here, stored, record, scope, offset };
  const { ownerAddress = here.address, ownerServer } = recordsOf(offset?.identity ?? {});
  // An owner of 0.7.0 keeps the running server only in the offset.
  const server = ownerServer === here.runningServer ? ownerServer : record.server;
  // Of two processes that record their addresses at once, one can overwrite the other's. The checkpoint has the owner's too.
  const owner =
    stored.record?.isProvisional === true ? undefined : recordsOf(checkpoint?.identity ?? {}).ownerAddress;
  const place = { ...record, server, addresses: record.addresses?.concat(owner ?? []) ?? null };
  const fit = await fitWith(around, here, place, checkpoint);
  // A former primary may have the record of its successor. Its question has a further answer.
  const isFormer =
    fit === 'other server' && isFenced(offset?.identity ?? {}, here.address, here.runningServer);
  if (fit !== 'fits' && !isFormer)
    return { ...found, isElsewhere: true, doubt: ask.movedOrCopied(around, here, record, fit) };
  if (offset !== null && (await hasMovedAway(here, stored, offset)))
    return { ...found, isElsewhere: true, doubt: ask.movedAway(around, offset.identity) };
  const isPlain = stored.id === null && checkpoint !== null && !(SCOPE_FIELD in checkpoint.identity);
  return {
    ...found,
    // After a failover behind a proxy, a former primary with an address of its own is not fenced.
    isElsewhere: ownerAddress !== here.address && ownerServer !== here.runningServer,
    doubt: isPlain && around.records.isBuiltIn ? ask.notSetUp(around) : null,
  };
}

/** The place of an earlier release's pipeline. After a failover that 0.7.0 has declared, only the offset has the new address. */
function derive(here: Here, checkpoint: OffsetSeed | null, offset: OffsetSeed | null): Place {
  const place = placeOf(checkpoint ?? offset ?? here.seed);
  const isDeclared =
    offset !== null && place.addresses?.some((one) => isFenced(offset.identity, one, undefined));
  return isDeclared === true ? { ...placeOf(offset), seed: place.seed } : place;
}

/**
 * A MySQL or MariaDB server belongs to the cluster if it shares the history of the log. The checkpoint shows more of that than the
 * record. MariaDB gets another identity in a new container on the same volume, and only its binlog shows that it is the same.
 */
async function fitWith(
  { source, request }: Surroundings,
  here: Here,
  place: Place,
  checkpoint: OffsetSeed | null,
): Promise<Fit> {
  const fit = await fitOf(here, place);
  if (fit !== 'other cluster' || checkpoint === null) return fit;
  if (databaseIn(checkpoint.identity) !== databaseIn(here.seed.identity)) return fit;
  const isOfCluster =
    (await here.relate(placeOf(checkpoint).seed)) === 'same' ||
    (await relationTo(source, request, checkpoint, here.seed.identity).catch(unlessTransient))?.kind ===
      'same';
  if (!isOfCluster) return fit;
  return isReached(here, place) ? 'fits' : 'other server';
}

/**
 * A move fences every former address, and an owner frees only its own. Another has moved along too if the record has it, provided that
 * this SQL store is the present owner's: it has that owner's checkpoint, which knows of the fence, and no move has followed.
 */
export function isFencedHere(
  { here, stored: { record, owner } }: Pick<Decision, 'here' | 'stored'>,
  offset: SourceIdentity,
  server: string | undefined,
): boolean {
  const [known, { checkpoint = '', fencedServer }] = [owner?.checkpoint?.identity ?? {}, recordsOf(offset)];
  const hasMovedAlong =
    record?.addresses?.includes(here.address) === true &&
    formerAddresses(known).includes(here.address) &&
    recordsOf(known).fencedServer === fencedServer &&
    parseCheckpointId(checkpoint).epoch === checkpointEpoch(owner);
  return !hasMovedAlong && isFenced(offset, here.address, server);
}

/** After a move behind the same address nothing can be fenced, but the offset is then another database's, and not the older one. */
async function hasMovedAway(here: Here, stored: Stored, offset: OffsetSeed): Promise<boolean> {
  if (isFencedHere({ here, stored }, offset.identity, here.runningServer)) return true;
  const { owner } = stored;
  // A move leaves its address. Any other offset that does not belong here is for the source to refuse.
  if (!owner?.checkpoint || recordsOf(offset.identity).ownerAddress === undefined) return false;
  const saved = { completed: [], epoch: owner.epoch, revision: 0, savedAt: '', ...offset };
  return (
    progressOf(saved, owner).behind !== 'offset store' &&
    (await here.relate(placeOf(offset).seed)) !== 'same' &&
    (await here.relate(placeOf(owner.checkpoint).seed)) === 'same'
  );
}

/** The SQL store has at most what a set-up has left. A new pipeline skips the existing rows, so this looks for signs that it is not new. */
async function withoutRecord(around: Surroundings, here: Here, stored: Stored): Promise<Decision> {
  const { name, records } = around;
  const record = recordBeforeStart(stored, here);
  const isNew = { here, stored, record, scope: null, doubt: null, isElsewhere: false };
  if (stored.record !== null && (await fitOf(here, stored.record)) !== 'fits')
    return {
      ...isNew,
      record: stored.record,
      isElsewhere: true,
      doubt: ask.setUpElsewhere(around, here, stored.record),
    };
  if (await hasOtherStore(around)) return { ...isNew, doubt: ask.otherStore(around) };

  const isDeclared = stored.setUp?.wasReset === true;
  const all = isDeclared ? [] : await findOffsets(around, here);
  const own = await withFits(here, all, ({ pipeline }) => pipeline === name);
  // Servers from one image can have one address, each in its own network. Only the running server then tells their offsets apart.
  const ofPlace = own.filter(({ fit }) => fit === 'fits');
  const ofServer = ofPlace.find((one) => placeOf(one).server === here.runningServer);
  const [twin, ...twins] = ofPlace.filter((one) => one.scope !== PLAIN && placeOf(one).server !== null);
  if (ofServer === undefined && twin !== undefined && twins.length > 0)
    return { ...isNew, doubt: ask.lostOrRecreated(around, here, twin, twins) };
  // An earlier release's offset without a store, or a store that was lost here.
  const fitting = ofServer ?? ofPlace[0];
  const mayHideLoss = !isDeclared && stored.record === null && stored.owner === null && records.canStore;
  if (mayHideLoss && (await isOnlyResetLeft(around, here, ofPlace)))
    return { ...isNew, doubt: ask.onlyResetLeft(around) };
  if (fitting !== undefined)
    return {
      ...isNew,
      record: placeOf(fitting),
      scope: fitting.scope,
      offset: fitting,
      doubt: await doubtOfOwnOffset(around, here, fitting),
    };
  const { foreignTable } = around.database.settings();
  if (foreignTable !== undefined && (await here.hasOwnOutbox?.()) === true)
    return { ...isNew, doubt: ask.otherOutbox(foreignTable) };
  // This may be a disk copy from before the first start, so an offset of the same cluster counts whenever it was saved.
  const unexplained = own.filter(
    ({ fit, savedAt }) => fit === 'other server' || savedAt < (record.checkedAt ?? Infinity),
  );
  const [candidate, ...rivals] = unexplained.filter(
    ({ fit, identity }) =>
      fit === 'other server' ||
      (fit === 'other cluster' && records.canStore && recordsOf(identity).ownerAddress === here.address) ||
      (fit === 'other database' && databaseIn(identity) === databaseIn(here.seed.identity)),
  );
  if (candidate !== undefined)
    return {
      ...isNew,
      // Of two, one may be that of a copy which was reset.
      ...(rivals.length === 0 && { candidate }),
      // Without id lists the offset's name has no random part, so a reset would find the candidate under it.
      isElsewhere: !records.canStore,
      doubt: ask.lostOrRecreated(around, here, candidate, rivals),
    };
  if (!records.canStore) return isNew;
  // A pipeline without a SQL store has lost its offset.
  if (
    !isDeclared &&
    stored.record === null &&
    !own.some(({ scope }) => scope === PLAIN) &&
    (await here.showsStart?.(name).catch(unlessTransient)) === true
  )
    return { ...isNew, scope: PLAIN, doubt: records.isBuiltIn ? ask.notSetUp(around) : null };

  // The SQL store was lost together with the offset.
  const slot =
    isDeclared || stored.record !== null ? null : await here.usedSlot?.(name).catch(unlessTransient);
  if (typeof slot === 'string' && (await hasRows(around)))
    return { ...isNew, doubt: ask.onlySlotLeft(around, slot) };

  // A move that has left the store behind.
  const namesake = unexplained.find(({ fit }) => fit === 'other cluster');
  const isOfName = ({ pipeline, identity }: FoundOffset): boolean =>
    pipeline !== name && databaseIn(identity) === databaseIn(here.seed.identity);
  const others = await withFits(here, all, isOfName);
  const mayHaveMoved =
    (namesake !== undefined || others.some(({ fit }) => fit === 'other cluster')) &&
    stored.setUp?.wasEmpty !== true &&
    !(await hasKnownNeighbour(around, here)) &&
    (await hasRows(around));
  if (mayHaveMoved && namesake !== undefined)
    return {
      ...isNew,
      ...(ask.hadNoStore(namesake) && { candidate: namesake }),
      doubt: ask.newOrMoved(around, namesake),
    };

  // A rename.
  const isConsumer = record.isConsumer === true || around.startsEarlier;
  const storeless = others.filter((one) => one.fit === 'fits' && ask.hadNoStore(one));
  const former = isConsumer ? undefined : await formerName(around, here, storeless);
  if (former !== undefined) return { ...isNew, doubt: ask.consumerOrRenamed(around, former) };
  return { ...isNew, record: { ...record, isConsumer: true, isAlone: mayHaveMoved } };
}

/** A reset keeps the dead letters, so it must not hide their loss. It leaves only the offset that it has replaced. */
async function isOnlyResetLeft(
  around: Surroundings,
  here: Here,
  ofPlace: readonly FoundOffset[],
): Promise<boolean> {
  const resets = await findResets(around);
  if (ofPlace.some(({ scope }) => !resets.has(scope))) return false;
  for (const offset of resets.values())
    if (hadCheckpoint(offset.identity) && (await fitOf(here, placeOf(offset))) === 'fits')
      return hasRows(around);
  return false;
}

/** The offsets that are picked, and how each fits this place. */
export async function withFits(
  here: Here,
  offsets: readonly FoundOffset[],
  pick: (one: FoundOffset) => boolean,
): Promise<(FoundOffset & { readonly fit: Fit })[]> {
  const found = [];
  for (const one of offsets.filter(pick)) found.push({ ...one, fit: await fitOf(here, placeOf(one)) });
  return found;
}

/** An offset of this place names a checkpoint, unless an operator has set it while there was none, or its pipeline had no SQL store. */
async function doubtOfOwnOffset(around: Surroundings, here: Here, own: FoundOffset): Promise<Doubt | null> {
  if (!hadCheckpoint(own.identity))
    return own.scope === PLAIN && around.records.isBuiltIn ? ask.notSetUp(around) : null;
  const checkpoints: OperationCheckpoints | undefined = around.deadLetters.checkpoints;
  // A release before checkpoints removes the checkpoint when it claims the store.
  return (await checkpoints?.load(around.name, 'any server')) ? null : ask.storeLost(around, here, own);
}

/** Whether the pipeline has a checkpoint among the application's tables, where `deadLetters` keeps it unless it is given a schema. */
async function hasOtherStore({ name, database, isStoreImplied }: Surroundings): Promise<boolean> {
  if (!isStoreImplied) return false;
  const store = database.store('application');
  try {
    return ((await store.checkpoints?.load(name).catch(unlessTransient)) ?? null) !== null;
  } finally {
    await store.close();
  }
}

/**
 * Whether another pipeline's record shows which environment this is. That of a pipeline which `isAlone` does not: a team may move
 * production without the SQL store, and add a pipeline in the same deploy. That one starts, and must not let the others skip their events.
 */
async function hasKnownNeighbour(around: Surroundings, here: Here): Promise<boolean> {
  const owners = (await around.deadLetters.checkpoints?.list()) ?? [];
  const names = [
    ...owners.map(({ pipeline }) => pipeline),
    ...[...definedPipelines()].map(({ name }) => name),
  ];
  for (const name of new Set(names)) {
    if (name === around.name) continue;
    const { record, owner, scope } = await around.records.read(name, () => Promise.resolve(here));
    const checkpoint = owner?.checkpoint ?? null;
    if (record?.isAlone === true || (scope === null && record?.checkedAt === undefined)) continue;
    const place = record ?? (checkpoint && !isOfReplay(checkpoint.identity) ? placeOf(checkpoint) : null);
    if (place !== null && (await fitOf(here, place)) === 'fits') return true;
  }
  return false;
}

/** A pipeline that has run on this outbox, and is not in this config. */
async function formerName(
  around: Surroundings,
  here: Here,
  storeless: readonly FoundOffset[],
): Promise<string | undefined> {
  const defined = new Set([...definedPipelines()].map(({ name }) => name)).add(around.name);
  const inStore = ((await around.deadLetters.checkpoints?.list()) ?? []).flatMap(({ pipeline, checkpoint }) =>
    checkpoint === null ? [] : [{ ...checkpoint, pipeline }],
  );
  for (const one of [...inStore, ...storeless]) {
    if (defined.has(one.pipeline) || isOfReplay(one.identity) || !readsSameOutbox(around, one.identity))
      continue;
    // An own store has come along if the database was renamed too. Any other may serve several databases.
    if (around.hasOwnStore || (await here.relate(placeOf(one).seed)) !== 'other') return one.pipeline;
  }
  return undefined;
}

function unlessFailed(error: unknown): null {
  if (error instanceof StrandlineError) return null;
  throw error;
}
