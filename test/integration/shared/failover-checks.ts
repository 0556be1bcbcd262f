import type { CommandProcess, FailoverStage, PostgresChain } from '@strandline/test-kit';
import { expect } from 'vitest';
import { runbookCommands } from './runbook.js';

/** The exit code of a repair that leaves the rows of a held key to the pipeline. */
const UNFINISHED = 3;
const CANNOT_TELL = 5;

interface LogLine {
  readonly msg: string;
  readonly problem?: string;
  readonly ids?: readonly string[];
  readonly keys?: readonly string[];
}

export function logged(processes: readonly CommandProcess[], message: string): LogLine[] {
  return processes
    .flatMap(({ stderr }) => stderr.split('\n').slice(0, -1))
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line) as LogLine)
    .filter(({ msg }) => msg.startsWith(message));
}

/** Causes an event and runs no command. Returns the number of repairs that the processes needed to recover. */
export async function recover(stage: FailoverStage, event: () => Promise<void>): Promise<number> {
  const repairs = (): number => logged(stage.processes, 'repairing the gap').length;
  const before = repairs();
  await event();
  await stage.check();
  return repairs() - before;
}

/** Fails over to a server that lacks handled commits, checks the stop, and recovers as the runbook says. */
export async function recoverFromLostCommits(
  stage: FailoverStage,
  servers: Pick<PostgresChain, 'failOverLosing'>,
  code: string,
): Promise<void> {
  const idsOf = async (where: string): Promise<string[]> =>
    (await stage.sql(`select id from outbox where ${where}`)).map(({ id }) => String(id));
  let handled: string[] = [];
  await servers.failOverLosing(stage, async () => {
    await stage.untilWritten();
    // Without writes during the failover, the lost events are known exactly.
    await stage.writer.stop();
    await stage.untilDelivered();
    handled = await idsOf("k like 'order-%'");
  });
  const kept = new Set(await idsOf('true'));
  const lost = handled.filter((id) => !kept.has(id));
  stage.writer.start();

  const stopped = await stage.untilExited();
  for (const { stderr } of stopped) expect(stderr).toContain(`strandline: ${code}`);
  const listed = logged(stopped, 'these events were delivered').flatMap(({ ids = [], keys = [] }) =>
    ids.filter((_, index) => keys[index] !== 'parked'),
  );
  expect(lost).not.toEqual([]);
  expect(new Set(listed), stopped.map(({ stderr }) => stderr.slice(-3_000)).join('\n')).toEqual(
    new Set(lost),
  );

  await stage.untilWritten();
  const [command, accept, ...others] = runbookCommands('failover', 'Steps after lost transactions');
  expect(others).toEqual([]);
  if (command?.kind !== 'strandline' || accept?.kind !== 'strandline')
    expect.fail('The runbook lacks a strandline command.');
  const repair = await stage.project.start(...command.args, '--yes').exited;
  expect(repair.code, repair.stderr).toBe(UNFINISHED);
  // The history is lost with the commits, and the writer has gone on before anybody could advance the counter.
  const doubted = await stage.project.start('verify').exited;
  expect(doubted.code, doubted.stdout + doubted.stderr).toBe(CANNOT_TELL);
  expect(doubted.stdout).toContain('Ids were handed over up to');
  const accepted = await stage.project.start(...accept.args, '--yes').exited;
  expect(accepted.code, accepted.stdout + accepted.stderr).toBe(0);
  await stage.startProcesses();
  await stage.check();
}
