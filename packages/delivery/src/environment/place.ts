import {
  parseIdentity,
  type IdentifiedDatabase,
  type OffsetSeed,
  type SourceIdentity,
} from '@strandline/core';
import { repairOf } from '../support/position.js';
import { recordsOf } from '../support/progress.js';

/** Where an environment is. */
export interface Place {
  /** Names the database and its cluster. Only the source can compare it. */
  readonly seed: OffsetSeed;
  /** Those through which the pipeline runs. Null until it has run, because a set-up often uses another one. */
  readonly addresses: readonly string[] | null;
  /** The running server, which a restart or a disk copy changes. */
  readonly server: string | null;
}

/** The database that the config leads to. */
export interface Here extends IdentifiedDatabase {
  readonly address: string;
}

/** `other cluster` is a database of the same name, or on MySQL one whose tables were moved here. */
export type Fit = 'fits' | 'other server' | 'other cluster' | 'other database';

/** The place that an offset or a checkpoint shows. Releases before 0.7.0 saved no address. */
export function placeOf({ identity, watermark }: OffsetSeed): Place {
  const { ownerAddress, ownerServer = null } = recordsOf(identity);
  return {
    seed: { identity, watermark: repairOf(watermark)?.log ?? watermark },
    addresses: ownerAddress === undefined ? null : [ownerAddress],
    server: ownerServer,
  };
}

export async function fitOf(here: Here, place: Place): Promise<Fit> {
  const relation = await here.relate(place.seed);
  if (relation === 'former') return 'other cluster';
  if (relation === 'other' || hasOtherUrl(here, place)) return 'other database';
  return isReached(here, place) ? 'fits' : 'other server';
}

/** Whether the config has one of the place's addresses, or leads to its running server. */
export function isReached(here: Here, { addresses, server }: Place): boolean {
  return addresses === null || addresses.includes(here.address) || server === here.runningServer;
}

/** On MySQL, a config that names `shop.outbox` reads that table through the URL of `shop_staging` too, which is another environment. */
function hasOtherUrl(here: Here, place: Place): boolean {
  const [now, then] = [here, place].map(({ seed }) => recordsOf(seed.identity).urlDatabase?.toLowerCase());
  return Boolean(now) && Boolean(then) && now !== then;
}

/** The name of the outbox's database. */
export function databaseIn(identity: SourceIdentity): string | undefined {
  const { kind, database, table } = parseIdentity(identity);
  return kind === 'mysql' ? table?.split('.')[0] : database;
}
