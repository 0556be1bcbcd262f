import { setTimeout as sleep } from 'node:timers/promises';
import { startJob } from '../processes/start-job.js';
import { FaultError } from '../readers/check.js';
import type { Figure } from '../report/figure.js';
import { grouped } from '../report/format.js';
import type { ClosedLoop } from './closed-loop.js';
import type { ProjectionSettings } from './define.js';
import type { OwnerEvents } from './owner-events.js';
import { isReplayed, ordinalOfRow } from './rows.js';

/** Milliseconds for which the rate is measured before the replay, and again after it. */
const BASELINE = 4_000;
/** The longest measurement beside the replay, in milliseconds. The replay then finishes without writes, which is faster. */
const WINDOW = 20_000;

/** The rate of the other keys while another process replays every tenth key, beside their rate before and after. */
export async function rateDuringReplay(
  loop: ClosedLoop,
  owner: OwnerEvents,
  settings: ProjectionSettings,
): Promise<Figure[]> {
  const before = await loop.rateDuring(sleep(BASELINE));
  const writtenBefore = loop.written.all;
  const replay = startJob('keyReplay', settings);
  await loop.rateDuring(replay.ready);
  const during = await loop.rateDuring(Promise.race([replay.result, sleep(WINDOW)]));
  const { keys, events, duration, lastOrdinals } = await replay.result;
  owner.rebuilt(lastOrdinals);
  await loop.drain();
  const after = await loop.rateDuring(sleep(BASELINE));
  await loop.drain();

  const short = lastOrdinals.findIndex(
    (ordinal, key) => isReplayed(key) && ordinal < ordinalOfRow(writtenBefore - key, settings.keys),
  );
  if (short >= 0) throw new FaultError(`The replay of key ${String(short)} lacks its last events.`);
  const without = (before + after) / 2;
  return [
    { name: 'the other keys, before and after a replay', unit: 'events/s', rounds: [before, after] },
    {
      name: `during a replay of ${grouped(keys)} of ${grouped(settings.keys)} keys`,
      unit: 'events/s',
      rounds: [during],
    },
    { name: '  of the rate without', unit: 'ratio', rounds: [during / without] },
    { name: "  the whole replay's duration", unit: 'ms', rounds: [duration] },
    { name: "  the whole replay's events", unit: 'count', rounds: [events] },
  ];
}

/** The rate of a rebuild of every tenth key, beside that of a replay of all keys. Nothing is written meanwhile. */
export async function rebuildRate(settings: ProjectionSettings): Promise<Figure[]> {
  const rateOf = async (job: 'wholeReplay' | 'keyReplay'): Promise<number> => {
    const { events, duration } = await startJob(job, settings).result;
    return (1_000 * events) / duration;
  };
  const rates = [await rateOf('keyReplay')];
  const whole = await rateOf('wholeReplay');
  rates.push(await rateOf('keyReplay'));
  return [
    { name: 'a replay of all keys', unit: 'events/s', rounds: [whole] },
    { name: 'a rebuild of every tenth key', unit: 'events/s', rounds: rates },
    {
      name: '  of the rate of all keys',
      unit: 'ratio',
      rounds: rates.map((rate) => rate / whole),
      goal: { rule: '>=', bound: 0.5 },
    },
  ];
}
