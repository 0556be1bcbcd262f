import { startRedis } from '@strandline/servers';
import { Random, TcpProxy, waitUntil } from '@strandline/test-kit';
import { Disk } from './disk.js';
import { Load } from './load.js';
import { MysqlCluster } from './mysql-cluster.js';
import { MYSQL_OPERATIONS } from './mysql-operations.js';
import type { Catalog, Cluster, Operation, OperationContext } from './operation.js';
import type { DbaPlan, Step } from './plan.js';
import { PostgresCluster } from './postgres-cluster.js';
import { POSTGRES_OPERATIONS } from './postgres-operations.js';
import { Service } from './service.js';
import { judgeStep } from './verdict.js';

/** Milliseconds for the pipeline to deliver or stop: longer than its reconnect delays and periodic checks. */
const SETTLE_TIMEOUT = 90_000;

export interface StepResult extends Step {
  /** The code that the pipeline stopped with. */
  readonly stop: string | null;
  readonly findings: readonly string[];
}

export interface DbaOutcome {
  readonly plan: DbaPlan;
  /** Up to the first step with a finding. */
  readonly steps: readonly StepResult[];
  readonly deliveries: number;
  readonly log: readonly string[];
}

interface Round<Target extends Cluster> extends OperationContext<Target> {
  /** The pipeline's address of the database. It follows a promotion, as a virtual IP does. */
  readonly address: TcpProxy;
  readonly service: Service;
  readonly load: Load;
}

export async function runDbaPlan(plan: DbaPlan): Promise<DbaOutcome> {
  using disk = new Disk();
  if (plan.database === 'postgres') {
    await using cluster = await PostgresCluster.start(disk);
    return await play(plan, disk, cluster, POSTGRES_OPERATIONS);
  }
  await using cluster = await MysqlCluster.start(disk, plan.database, plan.gtid);
  return await play(plan, disk, cluster, MYSQL_OPERATIONS);
}

async function play<Target extends Cluster>(
  plan: DbaPlan,
  disk: Disk,
  cluster: Target,
  catalog: Catalog<Target>,
): Promise<DbaOutcome> {
  await using redis = await startRedis({ exclusive: true });
  await using address = await TcpProxy.start(cluster.url);
  await using service = await Service.init(disk.file('.'), address.url, redis.url);
  const load = new Load(cluster);
  const round: Round<Target> = {
    cluster,
    address,
    service,
    load,
    random: new Random(plan.seed),
    write: (count) => load.write(count),
  };
  await service.start();
  const steps: StepResult[] = [];
  for (const step of plan.steps) {
    const operation = catalog.routine[step.operation] ?? catalog.disruptive[step.operation];
    if (operation === undefined) throw new Error(`There is no operation ${step.operation}.`);
    const result = await playStep(round, step, operation);
    steps.push(result);
    if (result.findings.length > 0) break;
  }
  return { plan, steps, deliveries: service.delivered.length, log: service.log };
}

async function playStep<Target extends Cluster>(
  round: Round<Target>,
  step: Step,
  operation: Operation<Target>,
): Promise<StepResult> {
  const { cluster, address, service, load } = round;
  await load.during(async () => operation.prepare?.(round));
  const before = await settle(round, {});
  if (step.pipeline === 'stopped') await service.stop();
  if (before.length > 0 || service.failure !== null) {
    const findings = before.length > 0 ? before : await settle(round, {});
    return {
      ...step,
      stop: service.failure?.code ?? null,
      findings: findings.map((text) => `Before the operation: ${text}`),
    };
  }

  if (step.pipeline === 'disconnected') address.cut();
  await load.write();
  await (operation.pausesWrites ? operation.run(round) : load.during(() => operation.run(round)));
  address.redirect(cluster.url);
  address.mend();
  if (step.pipeline === 'stopped') await service.start();
  return { ...step, ...(await judgeAftermath(round, operation)) };
}

async function judgeAftermath<Target extends Cluster>(
  round: Round<Target>,
  operation: Operation<Target>,
): Promise<Omit<StepResult, keyof Step>> {
  const findings = await settle(round, operation);
  const stop = round.service.failure?.code ?? null;
  if (stop === null || findings.length > 0) return { stop, findings };
  // A supervisor restarts the process while the log grows. That must not carry it over the gap.
  await round.load.write(100);
  await round.service.start();
  return { stop, findings: (await settle(round, operation)).map((text) => `After a restart: ${text}`) };
}

/** Commits a few more rows, waits until everything is delivered or the pipeline stops, and returns the findings. */
async function settle(
  { load, service }: Round<Cluster>,
  { rewinds, stops = [] }: Pick<Operation<Cluster>, 'rewinds' | 'stops'>,
): Promise<string[]> {
  await load.write(10);
  const { ever, remaining } = await load.committed();
  const findings = (): string[] =>
    judgeStep({
      expected: rewinds ? remaining : ever,
      delivered: service.delivered,
      stop: service.failure,
      allowedStops: stops,
    });
  const isSettled = (): boolean => service.failure !== null || findings().length === 0;
  // After a timeout the findings say what is missing.
  await waitUntil('the pipeline settles', isSettled, { deadlineMs: SETTLE_TIMEOUT, everyMs: 50 }).catch(
    () => undefined,
  );
  return findings();
}
