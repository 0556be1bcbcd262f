import type { MissingRow, RepairReport, VerifyReport } from '@strandline/pipeline';
import { allowFor } from '../exemptions.js';
import { Client } from './client.js';
import { COMMAND_TIMEOUT } from './process.js';
import type { Outcome, World } from './world.js';

/** What a command needs to be judged: the rows before it, and whether a fault has outdated its answer. */
class Judgement {
  readonly missing = new Set<string>();
  readonly #world: World;
  readonly #rows: World['oracle']['owed'];
  readonly #rewinds: number;
  readonly #losses: number;

  constructor(world: World) {
    this.#world = world;
    this.#rows = world.oracle.owed;
    this.#rewinds = world.faults.rewinds;
    this.#losses = world.faults.lostOnTheWay.length;
  }

  readonly onMissing = (rows: readonly MissingRow[]): void => {
    for (const { id } of rows) this.missing.add(id);
  };

  accept(): void {
    const { oracle, database } = this.#world;
    const isListed = (id: string): boolean => this.missing.has(id) && database.contents.table.has(id);
    oracle.doubted(
      oracle.owed.filter(({ id }) => !isListed(id)),
      'accepted',
    );
  }

  judge(command: string, verdict: string, { gap, doubts }: VerifyReport): void {
    const { oracle, faults, seen } = this.#world;
    for (const { problem } of doubts) faults.said(problem);
    if (gap !== null) faults.reported(gap.code, gap.problem);
    if (verdict === 'complete' && allowFor('outdatedAnswer', faults.rewinds !== this.#rewinds)) return;
    seen.verdicts += 1;
    const lost = verdict === 'complete' ? faults.lostOnTheWay.slice(this.#losses) : [];
    const vouched = this.#rows.filter((row) => !allowFor('pendingThenLost', lost.includes(row)));
    oracle.verdict(command, verdict, verdict === 'complete' ? vouched : oracle.owed, this.missing);
  }
}

export async function verify(world: World, accept = false): Promise<Outcome<VerifyReport>> {
  const judgement = new Judgement(world);
  const { onMissing } = judgement;
  const outcome = await world.runIn(new Client(world, 'verify'), COMMAND_TIMEOUT, (pipeline) =>
    pipeline.verify({ onMissing, ...(accept && { accept, acceptReused: 'new' }) }),
  );
  // The acceptance may be stored although the command fails afterwards.
  if (accept) judgement.accept();
  if (outcome.kind === 'done' && outcome.value.uncompared === undefined)
    judgement.judge('verify', outcome.value.verdict, outcome.value);
  return outcome;
}

/** The runbook: changes the payload's type and accepts the rows. If that fails, their texts are restored. */
export async function reformat(world: World): Promise<void> {
  world.reformattedBelow = world.rows.length;
  world.hasUnaccepted = true;
  if (await acceptsAll(world)) world.hasUnaccepted = false;
  else [world.reformattedBelow, world.wereTextsRestored] = [0, true];
}

export async function acceptsAll(world: World): Promise<boolean> {
  const outcome = await world.runIn(new Client(world, 'verify'), COMMAND_TIMEOUT, (pipeline) =>
    pipeline.verify({ acceptReformatted: true }),
  );
  return outcome.kind === 'done' && outcome.value.reformatted?.refused === 0;
}

/** Repairs without a review first, as a script would, and with one if the repair asks for it. */
export async function repair(world: World, killAfter: number | null): Promise<Outcome<RepairReport>> {
  const outcome = await repairOnce(world, killAfter, false);
  if (outcome.kind !== 'failed' || outcome.code !== 'VERIFY_CONFIRMATION') return outcome;
  // The operator knows whether ids have ever started over.
  const changed = /--accept-changed (\d+)/.exec(outcome.message)?.[1];
  if (changed !== undefined && !world.rows.some((row) => world.hasOldId(row))) {
    const accepted = await world.runIn(new Client(world, 'verify'), COMMAND_TIMEOUT, (pipeline) =>
      pipeline.verify({ acceptChanged: Number(changed) }),
    );
    if (accepted.kind !== 'done') return accepted;
  }
  return repairOnce(world, killAfter, true);
}

async function repairOnce(
  world: World,
  killAfter: number | null,
  reviews: boolean,
): Promise<Outcome<RepairReport>> {
  const judgement = new Judgement(world);
  const review = (found: VerifyReport): void => {
    world.reviewedBelow = Infinity;
    world.wasWarnedOfOrder ||= found.risks.some((risk) => risk.includes('after newer events'));
    world.wasWarnedOfReuse ||= found.doubts.some(({ code }) => code === 'reused-ids');
    for (const { problem } of found.doubts) world.faults.said(problem);
    world.wereTakenForNew ||=
      (world.wereTextsRestored || world.reformattedBelow > 0) &&
      found.risks.some((risk) => risk.includes('differ from their records'));
    if (found.gap !== null) world.faults.reported(found.gap.code, found.gap.problem);
  };
  world.isRepairing = true;
  world.oracle.repairing();
  const outcome = await world.runIn(new Client(world, 'repair'), killAfter ?? COMMAND_TIMEOUT, (pipeline) =>
    pipeline.repair(reviews ? { review } : {}),
  );
  world.isRepairing = false;
  world.reviewedBelow = Math.min(world.reviewedBelow, world.rows.length);
  if (outcome.kind === 'done' && outcome.value.state === 'completed')
    judgement.judge('repair', outcome.value.verdict, outcome.value.found);
  return outcome;
}
