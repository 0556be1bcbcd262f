import { databaseOf, invariant, type Source, type StrandlineError } from '@strandline/core';
import { internalsOf, recordSetup } from '@strandline/pipeline';
import { Account } from './account.js';
import type { Client, Service } from './service.js';

/** Milliseconds until the reports of a process that was killed have expired. */
export const REPORTS_EXPIRE = 6_000;

/** Runs a command in a process of its own, and again after a crash. Resolves with its refusal, or null. */
export async function command(
  service: Service,
  work: (client: Client) => Promise<unknown>,
): Promise<StrandlineError | null> {
  const { world, environment } = service;
  for (let hasWaited = false; ;) {
    const address = world.usesTunnel ? 'tunnel' : (environment.addresses[0] ?? '');
    const outcome = await world.run(service.client('command', address), work);
    if (outcome === 'killed') service.account.shaken();
    else if (outcome?.code !== 'PIPELINE_RUNNING' || hasWaited) return outcome;
    hasWaited = outcome !== 'killed';
    if (hasWaited) await world.sleep(REPORTS_EXPIRE);
  }
}

export async function succeed(service: Service, work: (client: Client) => Promise<unknown>): Promise<void> {
  const error = await command(service, work);
  if (error !== null) service.world.broken('a command fails', error.message);
}

/** The calls that `strandline setup` makes for one pipeline after its grants. It throws the question that it would print. */
export async function setUp(service: Service, client: Client, flags: readonly string[] = []): Promise<void> {
  const [{ pipeline, options, process, site }, { signal }] = [client, new AbortController()];
  const [internals, source] = [internalsOf(pipeline), options.source as Source];
  const database = databaseOf(source);
  invariant(internals !== undefined && database !== undefined, 'an earlier release has no set-up');
  const [wasReset, isNew, isSnapshot] = ['--reset', '--new-environment', 'snapshot'].map((flag) =>
    flags.includes(flag),
  );
  const answers = [...flags, ...(isSnapshot ? ['--new-consumer'] : [])].filter((flag) =>
    flag.startsWith('--new-'),
  );
  if (wasReset) {
    await internals.reset(false, service.config);
    Object.assign(service, { account: new Account(), identity: null, offsetName: null });
    Object.assign(service, { hasPlainName: false, hasBookmark: false, hasLostStore: false, doubts: [] });
  }
  const { account } = service;
  account.barredBelow = isSnapshot ? 0 : Math.min(account.barredBelow, site.rows.length);
  const doubt = wasReset ? null : (await internals.standing?.())?.doubt;
  if (doubt?.awaitsSetup === true) return internals.confirmSetup?.();
  if (doubt && !doubt.error.commands?.some(({ args }) => answers.some((flag) => args.includes(flag))))
    throw doubt.error;
  const found = {
    wasEmpty: site.database.contents.table.size === 0,
    wasReset: wasReset === true || isNew === true,
    isNew: isNew === true,
    isConsumer: wasReset === true || answers.includes('--new-consumer'),
    isSnapshot: isSnapshot === true,
    startFrom: options.startFrom,
  };
  const reader = {
    source,
    signal,
    log: site.loggerOf(process),
    isBinding: options.startFrom === undefined,
    mayDraw: options.startFrom ? undefined : () => internals.checkFirstStart(signal),
  };
  await recordSetup(options.deadLetters ?? database.store('own'), service.name, database, found, reader);
  account.owedFrom = isSnapshot ? site.truncatedBelow : Math.min(account.owedFrom, site.rows.length);
  await internals.confirmSetup?.();
}

/** Runs the commands that the question prints for the true answer. After that no start may ask again. */
export async function answer(service: Service, question: StrandlineError): Promise<void> {
  const { world, environment, truth } = service;
  const commands = question.commands ?? [];
  const when = commands.find((one) => truth?.test(one.when ?? ''))?.when;
  if (when === undefined) world.broken('a question lacks the true answer', question.message);
  const text = question.message.split('\n').find((line) => line.includes(`If ${when ?? ''}:`)) ?? '';
  environment.site.say(() => `the operator answers: ${when ?? question.message}`);
  world.seen.answers += 1;
  // A supervisor may keep restarting refused processes, but not while their store is replaced or emptied.
  const keepsRestarting = world.keepsRestarting && !/setup|offsets set|store along|table again/.test(text);
  if (!keepsRestarting) service.undeploy();
  if (text.includes('point deadLetters at')) environment.storeOf = undefined;
  if (text.includes('bring the SQL store along')) world.bringStoreAlong();
  service.mustAsk = false;
  for (const { args } of commands.filter((one) => one.when === when)) {
    if (args.includes('--accept')) await mustAwaitAcceptance(service);
    const error = await command(service, (client) => perform(service, client, args));
    const isOvertaken = keepsRestarting && error?.code === 'PIPELINE_RUNNING';
    // A set-up without flags only creates a lost store again. It must not answer the question.
    if (
      question.code === 'PIPELINE_STORE_BEHIND' &&
      args[0] === 'setup' &&
      text.includes('repeats this question')
    ) {
      if (error?.code !== question.code)
        world.broken('a set-up passes a lost store', error?.message ?? service.name);
    } else if (error !== null && !isOvertaken)
      world.broken('a printed command fails', `${args.join(' ')}: ${error.message}`);
  }
  [service.truth, service.question] = [null, null];
  await world.answered(service);
  if (!keepsRestarting) service.deploy(2);
}

/** Events have been given up, and nobody has accepted that yet. */
async function mustAwaitAcceptance(service: Service): Promise<void> {
  await succeed(service, async ({ pipeline }) => {
    const { verdict } = await pipeline.verify();
    if (verdict !== 'unknown') service.world.broken('verify hides a loss', verdict);
    const refusal = await internalsOf(pipeline)?.checkFirstStart(new AbortController().signal).catch(String);
    if (typeof refusal !== 'string') service.world.broken('a start passes a loss', service.name);
  });
}

function perform(service: Service, client: Client, [name, ...flags]: readonly string[]): Promise<unknown> {
  const { pipeline } = client;
  if (name === 'setup') return setUp(service, client, flags);
  if (name === 'offsets') return pipeline.offset.set({ position: flags[1] ?? '' });
  if (flags.includes('--accept')) return pipeline.verify({ accept: true });
  return pipeline.repair({ failover: flags.includes('--failover'), review: () => undefined });
}
