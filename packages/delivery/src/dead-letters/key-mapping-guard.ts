import { createHash } from 'node:crypto';
import {
  advise,
  OwnershipLostError,
  question,
  strandline,
  StrandlineError,
  type DeadLetter,
  type KeyMapping,
  type Logger,
} from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { heldBack } from '../state/replay-holds.js';
import { PipelineError } from '../support/errors.js';
import { UNKNOWN_KEY } from '../support/undeliverable.js';
import { errorWarning } from '../support/warnings.js';
import { recomputeKeys, type RecomputeRequest } from './recompute-keys.js';
import type { ClaimedTable } from './table.js';
import { UndeliverableLetters } from './undeliverable-letters.js';

/**
 * Refuses to start while dead letters wait under keys that the present mapping would not give them: later events of the same
 * entity would have another key, and overtake them. So would those of a held key. Throws `PIPELINE_KEY_MAPPING`. For the same reason, dead letters without a
 * key move to the keys that a changed mapping gives them. Returns whether any did.
 */
export async function checkKeyMapping(
  config: PipelineConfig,
  claimed: ClaimedTable,
  context: { readonly log: Logger; readonly signal: AbortSignal },
  beforeChange: () => Promise<void>,
): Promise<boolean> {
  const { keyMapping: mapping } = config.source;
  if (mapping === undefined) return false;
  const { store, fence } = claimed;
  const record = store.keyMappings?.();
  const recorded = await record?.load(fence.pipeline).catch(unlessMissing(context.log));
  await compare(mapping, recorded ?? null, { ...context, config, store, parkedKeys: claimed.keys.length });
  const isChanged = typeof recorded === 'string' && recorded !== mapping.description;
  if (isChanged) await requireNoHolds(config, mapping, recorded);
  const hasMoved = (isChanged || mapping.isComputed) && (await moveToKeys(config, claimed, context));
  if (isChanged) await beforeChange();
  if (recorded !== undefined && recorded !== mapping.description)
    await record?.save(fence, mapping.description).catch(unlessMissing(context.log));
  return hasMoved;
}

/** A hold has no row from which its new key could be computed, so any change counts, except that tables are added. */
async function requireNoHolds(config: PipelineConfig, mapping: KeyMapping, recorded: string): Promise<void> {
  const tables = mapping.description.split(' and ');
  if (
    config.parking.acceptKeyMapping === idOf(mapping) ||
    recorded.split(' and ').every((one) => tables.includes(one))
  )
    return;
  const { size } = heldBack(await config.offsets.controls.load(config.name)).keys;
  if (size === 0) return;
  throw new PipelineError(
    'PIPELINE_KEY_MAPPING',
    `The key mapping has changed from ${recorded} to ${mapping.description} while keys are held (held keys: ${String(size)}), so their events could pass the holds.`,
    advise`Release the keys that ${strandline('keys', 'list')} shows as held, and hold them again under their new names after the start. If the holds have the right names already, set parking: { acceptKeyMapping: '${idOf(mapping)}' }.`,
  );
}

async function moveToKeys(
  config: PipelineConfig,
  { store, fence, keys }: ClaimedTable,
  context: { readonly log: Logger; readonly signal: AbortSignal },
): Promise<boolean> {
  if (!keys.some(({ key }) => key === UNKNOWN_KEY)) return false;
  const letters = new UndeliverableLetters({
    // No event has been admitted yet.
    into: (_, store) => store(null),
    ...context,
    config,
    write: (query) => query(store, fence),
  });
  const moved = await letters.resolveUnknownKey();
  context.signal.throwIfAborted();
  if (moved === null) throw new OwnershipLostError('The dead-letter table has a newer owner.');
  return moved > 0;
}

/** The same check without a claim, for doctor. It changes nothing. */
export async function previewKeyMapping(mapping: KeyMapping, request: MappingRequest): Promise<void> {
  const { config, store, log } = request;
  const recorded = await store
    .keyMappings?.()
    .load(storedAs(config), { readOnly: true })
    .catch(unlessMissing(log));
  await compare(mapping, recorded ?? null, request);
}

interface MappingRequest extends RecomputeRequest {
  readonly parkedKeys: number;
}

async function compare(mapping: KeyMapping, recorded: string | null, request: MappingRequest): Promise<void> {
  if (request.parkedKeys === 0 || request.config.parking.acceptKeyMapping === idOf(mapping)) return;
  const isSame = recorded === mapping.description;
  if (isSame && !mapping.isComputed) return;
  // Without its row, only the record can show that a dead letter still has its key.
  for await (const { letter, key } of recomputeKeys(request))
    if (key === null ? !isSame : key !== letter.event.key)
      throw refusal(request.parkedKeys, mapping, isSame ? null : recorded, letter, key !== null);
}

function refusal(
  parkedKeys: number,
  mapping: KeyMapping,
  recorded: string | null,
  { id }: DeadLetter,
  isCertain: boolean,
): Error {
  const verb = isCertain || recorded !== null ? 'has' : 'may have';
  const change = `The key mapping ${verb} changed${recorded === null ? '' : ` from ${recorded}`} to ${mapping.description}`;
  const evidence = isCertain
    ? `Dead letter ${id} would now have another key`
    : `Dead letter ${id} may now have another key (its outbox row cannot be read)`;
  return new PipelineError(
    'PIPELINE_KEY_MAPPING',
    `${change} while dead letters wait (parked keys: ${String(parkedKeys)}). ${evidence}, so new events could overtake it.`,
    question(
      'Must new events wait for these dead letters?',
      [
        'their order matters',
        advise`start the pipeline with the previous mapping, and run ${strandline('retry-all')}. Change the mapping when no key is parked.`,
      ],
      [
        'the keys are the same, or their order does not matter',
        `set parking: { acceptKeyMapping: '${idOf(mapping)}' }.`,
      ],
    ),
  );
}

/** Names one mapping, so that an acceptance left in the config does not cover the next change. */
function idOf({ description }: KeyMapping): string {
  return createHash('sha256').update(description).digest('hex').slice(0, 8);
}

/** A role without DDL rights keeps running without the record. */
function unlessMissing(log: Logger): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof StrandlineError) || error.code !== 'LETTERS_SCHEMA') throw error;
    log.info(errorWarning(error), 'the key mapping is not recorded');
    return undefined;
  };
}
