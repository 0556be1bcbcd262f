import { isDeepStrictEqual } from 'node:util';
import { plain, type Kind, type TableFacts } from '@strandline/source-kit/setup';
import { isVersioned, namesEvents, spreadOf, weightIn, type SampledField } from './guessed.js';
import { DEDUPLICATION, FLOW_ID, ID, KEY, MEASURE, NO_KEY, RARELY_KEY, TENANT } from './vocabulary.js';
import { wordsOf } from './words.js';

interface KeyCandidate {
  readonly seen: SampledField;
  readonly weight: number;
  /** It may be used without a question. */
  readonly isSure: boolean;
}

export interface KeyEvidence {
  readonly table: TableFacts;
  readonly id: SampledField | undefined;
  readonly type: SampledField | undefined;
}

export const KEY_KINDS: readonly Kind[] = ['text', 'integer', 'uuid', 'number', 'bytes'];

/** Names that can only mean the object that an event is about. */
const AGGREGATE = /^(event)?(aggregate|stream|entity)./;
/** Names in JSON that a producer sets for ordering. */
const ORDERING = /^(partition(id|key)|orderingkey|messagegroupid)$/;
const BUSINESS_ID = /.(id|uuid|guid|identifier)$/;
const WEAK_ID = /.(number|key|ref|reference|code)$|^(id|uuid|sku)$/;
/** Fewer sample rows say nothing about how values repeat. */
const MIN_SAMPLE_ROWS = 3;
const SURE_WEIGHT = 70;
/** In fewer sample rows, even a good key may have no value twice. */
const TELLING_SAMPLE_ROWS = 10;
/** Above the weight of an actor's or a tenant's id. */
const OBJECT_WEIGHT = 50;

/**
 * The fields that could be the key, the likeliest first. Unique columns, counters and ids of single requests are
 * excluded, because they would order nothing.
 */
export function keyCandidates(fields: readonly SampledField[], evidence: KeyEvidence): KeyCandidate[] {
  const usable = fields.filter((seen) => isUsable(seen, evidence));
  const businessIds = usable.filter(isBusinessId);
  const candidates = usable.map((seen) => {
    const named = Math.max(nameWeight(seen, businessIds), isVersioned(seen, evidence.table) ? 88 : 0);
    const isSure = named >= SURE_WEIGHT && isConfirmed(seen, usable, evidence);
    // A sure candidate always outranks the others, and the sample only orders those.
    return {
      seen,
      isSure,
      weight: isSure ? named : Math.min(SURE_WEIGHT - 1, Math.min(named, 65) + sampleWeight(seen, evidence)),
    };
  });
  const likely = candidates.filter(({ seen, weight, isSure }) => isSure || (weight > 0 && !isMeasure(seen)));
  const hasRelatedRows = likely.some(({ seen, weight }) => weight >= OBJECT_WEIGHT && repeats(seen));
  return likely
    .filter(({ seen, isSure }) => isSure || !differsByEvent(seen, hasRelatedRows, evidence))
    .toSorted((a, b) => b.weight - a.weight);
}

/** `sequence_no` is one, and `order_no` is not. */
function isMeasure({ name }: SampledField): boolean {
  return MEASURE.test(wordsOf(name).findLast((word) => !/^(number|num|no|nr)$/.test(word)) ?? '');
}

/**
 * Whether each event has a value of its own. Different values alone do not show that: a sample of OrderPlaced events has
 * no order twice.
 *
 * @param hasRelatedRows the sample has several events of one object
 */
function differsByEvent(seen: SampledField, hasRelatedRows: boolean, { type }: KeyEvidence): boolean {
  const { filled, distinct } = spreadOf(seen);
  if (distinct < filled || filled < MIN_SAMPLE_ROWS) return false;
  return (
    FLOW_ID.test(seen.plain) || (hasRelatedRows && filled >= TELLING_SAMPLE_ROWS && !isInTypes(seen, type))
  );
}

function repeats(seen: SampledField): boolean {
  const { filled, distinct } = spreadOf(seen);
  return distinct > 1 && distinct < filled;
}

/** `orderId` beside the type `OrderPlaced`. */
function isInTypes(seen: SampledField, type: SampledField | undefined): boolean {
  const noun = seen.plain.replace(/(id|uuid|guid|identifier|number)$/, '');
  return noun.length > 2 && type?.values.some((name) => plain(name ?? '').includes(noun)) === true;
}

export function isTenant({ plain: name }: SampledField): boolean {
  return TENANT.includes(name);
}

function isUsable(seen: SampledField, { table, id, type }: KeyEvidence): boolean {
  if (seen === id || seen === type) return false;
  const { rows, filled } = spreadOf(seen);
  if (!KEY_KINDS.includes(seen.kind) || isUniquePerTenant(seen, table) || DEDUPLICATION.test(seen.plain))
    return false;
  const isTechnical = seen.column.isSerial === true || NO_KEY.includes(seen.plain) || weightIn(ID, seen) > 0;
  if (seen.path.length === 0 && isTechnical && !isVersioned(seen, table)) return false;
  const repeatsType = seen.values.every((value, row) => value === type?.values[row]);
  // Small serial ids can equal a business id by chance.
  const repeatsId = seen.values.every((value, row) => value === id?.values[row] && (value?.length ?? 0) > 8);
  return rows === 0 || (filled > 0 && !repeatsId && !repeatsType);
}

function isBusinessId(seen: SampledField): boolean {
  return (
    BUSINESS_ID.test(seen.plain) &&
    weightIn(KEY, seen) === 0 &&
    !isTenant(seen) &&
    !NO_KEY.includes(seen.plain)
  );
}

function nameWeight(seen: SampledField, businessIds: readonly SampledField[]): number {
  const named = weightIn(KEY, seen);
  if (seen.path.length > 0 && (ORDERING.test(seen.plain) || (AGGREGATE.test(seen.plain) && named > 0)))
    return 72;
  if (named > 0) return seen.path.length > 0 ? Math.min(named, 50) : named;
  if (isTenant(seen)) return 25;
  if (NO_KEY.includes(seen.plain)) return 0;
  if (!isBusinessId(seen)) return WEAK_ID.test(seen.plain) ? 35 : 0;
  if (RARELY_KEY.test(seen.plain)) return 40;
  // The only business id of the table, in its columns and in its JSON alike.
  const isOnly = businessIds.every((other) => other.plain === seen.plain);
  return seen.path.length === 0 && isOnly && !seen.column.nullable ? 78 : 50 - Math.min(seen.path.length, 4);
}

/** Whether a constraint allows each value only once, in the table or for each tenant. */
function isUniquePerTenant(
  { name, path }: SampledField,
  { primaryKey, uniqueKeys = [] }: TableFacts,
): boolean {
  const isOnly = (columns: readonly string[]): boolean =>
    columns.includes(name) && columns.every((column) => column === name || TENANT.includes(plain(column)));
  return path.length === 0 && [primaryKey, ...uniqueKeys].some(isOnly);
}

/** Whether every row will have the field, and related rows will share its value. */
function isConfirmed(seen: SampledField, usable: readonly SampledField[], { type }: KeyEvidence): boolean {
  const { rows, filled, distinct } = spreadOf(seen);
  if (filled < rows) return false;
  if (AGGREGATE.test(seen.plain)) return true;
  // `event_key` is as often a deduplication key or the name of the event.
  const isAmbiguous = seen.plain === 'eventkey';
  // Frameworks have optional key columns that most applications leave empty.
  if (rows === 0) return !isAmbiguous && (!seen.column.nullable || seen.plain === 'key');
  if (variesWithType(seen, type)) return false;
  if (distinct > 1 && distinct < rows) return true;
  if (rows >= MIN_SAMPLE_ROWS && distinct === rows) return false;
  // The sample is too small or has one value, such as a routing key. Then a copy of an id in the JSON decides.
  const businessIds = usable.filter(
    (other) => other.path.length > 0 && other !== seen && isBusinessId(other),
  );
  if (businessIds.some(({ values }) => isDeepStrictEqual(values, seen.values))) return true;
  return !isAmbiguous && (ORDERING.test(seen.plain) || businessIds.length === 0);
}

/** Whether the values name or contain the event's type, so that the events of one object would not share one. */
function variesWithType(seen: SampledField, type: SampledField | undefined): boolean {
  const containsType = (value: string | null, row: number): boolean => {
    const name = type?.values[row] ?? '';
    return /\p{L}{2}/u.test(name) && value?.includes(name) === true;
  };
  return namesEvents(seen) || seen.values.every(containsType);
}

function sampleWeight(seen: SampledField, { type }: KeyEvidence): number {
  const { rows, filled, distinct } = spreadOf(seen);
  if (rows === 0) return 0;
  if (variesWithType(seen, type)) return -25;
  const isExtreme = (distinct === 1 || distinct === filled) && filled >= MIN_SAMPLE_ROWS;
  return (
    (repeats(seen) ? 6 : 0) +
    (isInTypes(seen, type) ? 10 : 0) -
    (isExtreme ? 10 : 0) -
    Math.round(30 * (1 - filled / rows))
  );
}
