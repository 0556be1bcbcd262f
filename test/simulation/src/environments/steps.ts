import { internalsOf } from '@strandline/pipeline';
import { Random } from '@strandline/test-kit/random';
import { OffsetServer } from '../recovery/offset-server.js';
import { Account, WAITING } from './account.js';
import { command, REPORTS_EXPIRE, setUp, succeed } from './operator.js';
import { Service, type Client, type Environment } from './service.js';
import { Site } from './site.js';
import type { EnvironmentWorld } from './world.js';

/** How often each step is drawn. Each is a method of `Steps`. */
export const WEIGHTS = {
  begin: 3,
  cloneImage: 1,
  disturb: 4,
  addAddress: 1,
  failOver: 3,
  copy: 5,
  move: 5,
  loseStore: 2,
  reset: 1,
  rename: 1,
  addPipeline: 2,
  changeRelease: 1,
} as const;

/** The seed decides the step's environment and its details, so a schedule without other steps still takes it in the same way. */
export interface Step {
  readonly kind: keyof typeof WEIGHTS | 'beginWithFollower';
  readonly seed: number;
}

/** The true answers, in the words of the questions. */
const NEW = /another environment|are new events|all are to be delivered/;
const COPY = /is a copy/;
const MOVED = /was moved, renamed or restored here/;
const FAILED_OVER = /has replaced that one/;
const LOST = /only the store was lost/;
const GIVEN_UP = /must not get the rows again/;
const CONSUMER = /further consumer/;
/** The remedy of an upgrade is no question. */
const UPGRADED = /^$/;

/** Milliseconds. */
const [HOUR, HOLD_APPLIES, DEPLOY] = [3_600_000, 1_500, 3_000];

/** What happens in one step. All pipelines run before it. Afterwards the world has their questions answered, and waits for delivery. */
export class Steps {
  readonly #world: EnvironmentWorld;
  readonly #random: Random;

  constructor(world: EnvironmentWorld, seed: number) {
    this.#world = world;
    this.#random = new Random(seed ^ 0x5e70);
  }

  async take(kind: Step['kind']): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    world.trace?.(`--- ${kind}`);
    [world.usesTunnel, world.keepsRestarting] = [random.chance(0.25), random.chance(0.5)];
    world.answered = () => Promise.resolve();
    const [production, other] = [world.environments[0], world.environments.at(-1)];
    const environment = (random.chance(0.7) ? production : other) ?? this.#add(new Site(world));
    await this[kind](environment);
  }

  /** A new database is set up and started. The first one is production, and may have begun with an earlier release. */
  async begin(beside: Environment): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    const isFirst = beside.services.length === 0;
    const site = isFirst ? beside.site : new Site(world);
    if (!isFirst && random.chance(0.3)) site.rename({ database: site.address });
    // Each environment may have the same address in a network of its own.
    const environment = isFirst
      ? beside
      : this.#add(site, random.chance(0.2) ? { addresses: beside.addresses } : {});
    const service = this.#serve(environment, 'orders');
    for (let row = random.pick([0, 0, 3, 20]); row > 0; row -= 1) site.write('a');
    if (isFirst && random.chance(0.2)) {
      service.isEarlierRelease = service.hasPlainName = true;
      service.account.barredBelow = service.account.owedFrom = site.rows.length;
      service.deploy(1);
      await world.sleep(400);
      await world.settle(environment);
      await this.changeRelease(environment);
    } else {
      const isNamesake = !isFirst && site.database.names['database'] === 'shop';
      await this.#setUp(service, isNamesake && environment.addresses === beside.addresses, isNamesake);
      await this.#firstStart(service);
    }
    await world.settle(environment);
    world.crashes = [];
    if (!random.chance(0.6)) return;
    // The events of a held key stay behind the watermark, so that later ones form settled ranges.
    await succeed(service, async ({ pipeline }) => [
      await pipeline.control.hold('held'),
      await pipeline.bookmark('first'),
    ]);
    service.hasBookmark = true;
    await world.sleep(HOLD_APPLIES);
    site.write('held');
  }

  /** A new database gets a config in which one pipeline starts from the other. Either may be first, and the follower needs every row. */
  async beginWithFollower(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    const site = new Site(world);
    // All pipelines of a site have one slot name, which `startFrom` would refuse.
    const { slot: _shared, ...names } = site.database.names;
    site.database.names = { ...names, database: site.address };
    const environment = this.#add(site);
    const [origin, follower] = [this.#serve(environment, 'orders'), this.#serve(environment, 'search')];
    origin.config = follower.config = [origin.name, follower.name];
    for (let row = random.pick([0, 0, 3, 20]); row > 0; row -= 1) site.write('a');
    const at = site.rows.length === 0 && random.chance(0.5) ? { bookmark: 'launch' } : 'earliest';
    follower.startFrom = { pipeline: origin.name, at, fromTable: at === 'earliest' && random.chance(0.5) };
    this.#crash();
    for (const service of random.chance(0.5) ? [origin, follower] : [follower, origin])
      await succeed(service, (client) => setUp(service, client));
    follower.account.barredBelow = follower.account.owedFrom = 0;
    if (random.chance(0.7)) await this.#work(environment, 50);
    this.#crash();
    const deploys = [origin, follower].map(async (service) => {
      await world.sleep(random.between(0, random.pick([0, 100, 1_500])));
      service.deploy(2);
    });
    await Promise.all([this.#work(environment, 300), ...deploys]);
  }

  /** Two servers have one identity. The set-up may have run in their image. */
  async cloneImage(): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    const image = this.#serve(
      this.#add(new Site(world).rename({ database: `image${String(world.sites.length)}` })),
      'orders',
    );
    world.environments.pop();
    const [isSetUp, { site, addresses }] = [random.chance(0.6), image.environment];
    if (isSetUp) await succeed(image, (client) => setUp(image, client));
    const shared = isSetUp && random.chance(0.5) ? { addresses } : {};
    const clones = [0, 1].map(() => this.#serve(this.#add(new Site(world, site), shared), 'orders'));
    for (const service of clones) {
      service.account = image.account.copy();
      if (!isSetUp) await this.#setUp(service, service !== clones[0]);
      // The second one looks like a disk copy from before the first start.
      else if (service !== clones[0]) service.truth = NEW;
      await this.#firstStart(service, false);
      await world.settle(service.environment);
    }
  }

  /** Faults that leave the pipeline in its place. */
  async disturb(environment: Environment): Promise<void> {
    const restore = environment.offsets.backUp();
    void this.#work(environment, 600);
    this.#crash();
    for (let faults = this.#random.between(1, 3); faults > 0; faults -= 1) {
      await this.#world.sleep(this.#random.between(0, 400));
      this.#fault(environment, restore);
    }
  }

  /** The standby reaches the running server through another address. After a restart only the record shows that it belongs. */
  async addAddress(environment: Environment): Promise<void> {
    const { site, addresses, services } = environment;
    const alias = `alias of ${addresses.join()}`;
    for (const service of services) service.start(alias, 0);
    environment.addresses = [...addresses, alias];
    await this.#world.sleep(300);
    await this.#stop(environment);
    site.restart();
    for (const service of services) service.deploy(2);
  }

  /** A standby is promoted. The former primary's processes may go on, and behind another address their supervisor does too. */
  async failOver(environment: Environment): Promise<void> {
    const [world, random, { site: former, services }] = [this.#world, this.#random, environment];
    const [isSameAddress, lingers] = [random.chance(0.35), random.chance(0.6)];
    await this.#work(environment, 300);
    const site = (environment.site = new Site(world, former).failOver());
    if (random.chance(0.3)) site.database.loseLog();
    if (!isSameAddress) environment.addresses = [site.address];
    for (const service of services) {
      service.account.shaken();
      for (const client of service.running)
        if (!lingers || (isSameAddress && client.process !== former.owners.get(service.name)))
          service.kill(client, null);
      if (!isSameAddress) this.#asks(service, FAILED_OVER);
      service.deploy(2);
    }
    this.#crash();
    world.answered = async () => {
      if (services.some(({ truth }) => truth !== null)) return;
      world.fenced.add(former);
      if (random.chance(0.5)) await world.sleep(DEPLOY);
    };
    const began = world.clock.now;
    await world.settle(environment);
    if (isSameAddress && world.clock.now > began + DEPLOY)
      world.broken('a failover behind one address waits', site.address);
    for (const service of services) {
      service.undeploy();
      service.deploy(1);
    }
  }

  /** A disk copy or a dump starts with production's config, while production has waiting events, and runs or not. */
  async copy(production: Environment): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    const [isStopped, kind] = [random.chance(0.5), random.pick(['disk', 'disk', 'dump', 'renamed dump'])];
    if (isStopped) await this.#stop(production);
    await this.#work(production, 200);
    const site = new Site(world, production.site);
    if (kind === 'disk' && random.chance(0.5)) site.failOver();
    if (kind !== 'disk') site.restoreDump();
    if (kind === 'renamed dump') site.rename({ database: site.address });
    const copy = this.#add(site, {
      offsets: random.chance(0.7) ? production.offsets : new OffsetServer(),
      clockSkew: random.pick([0, HOUR, -HOUR]),
      ...random.pick([
        {},
        {},
        { storeOf: production.site },
        kind === 'disk' ? {} : { addresses: production.addresses },
      ]),
    });
    const originals = production.services.slice(0, copy.storeOf === undefined ? Infinity : 1);
    for (const { name, config } of originals) {
      const service = Object.assign(this.#serve(copy, name), { config });
      this.#asks(service, COPY);
      service.deploy(2);
      await this.#refuses(service);
    }
    if (!isStopped && random.chance(0.5)) this.#fault(production);
    this.#crash();
    if (random.chance(0.5)) await world.settle(copy);
    if (isStopped) for (const service of production.services) service.deploy(2);
  }

  /** The database is dumped into another cluster. Its SQL store comes along, as it is or from a backup, or is left behind at first. */
  async move(environment: Environment): Promise<void> {
    const [world, random, { site: former, addresses, services }] = [this.#world, this.#random, environment];
    if (services.some(({ hasLostStore }) => hasLostStore)) return;
    const store = random.pick(['along', 'along', 'backup', 'behind', 'after the set-up']);
    const backup = {
      site: new Site(world, former),
      accounts: services.map(({ account }) => account.copy().shaken(true)),
    };
    await this.#work(environment, 300);
    await this.#leave(environment);
    const left = services.map(({ account }) => account.copy());
    const site = (environment.site = new Site(world, former).restoreDump());
    if (random.chance(0.7)) environment.addresses = [site.address];
    if (store === 'along' && random.chance(0.3)) site.rename({ database: site.address });
    if (store !== 'along') (store === 'backup' ? backup.site : new Site(world)).store.backUp(site.store)();
    if (store === 'backup')
      for (const [at, service] of services.entries())
        service.account = backup.accounts[at] ?? service.account;
    const bring = former.store.backUp(site.store);
    world.bringStoreAlong = () => {
      bring();
      world.bringStoreAlong = () => undefined;
    };
    for (const service of services) this.#asks(service, MOVED);
    if (store === 'after the set-up') {
      const { contents } = site.database;
      site.database.contents = { ...contents, table: new Map() };
      for (const service of services) await command(service, (client) => setUp(service, client));
      site.database.contents = contents;
    }
    if (store === 'behind' && random.chance(0.5)) {
      // A pipeline that the same deploy adds starts, and must not vouch for this place.
      const added = new Service(world, environment, `added${String(site.number)}`);
      added.config = [added.name, ...services.map(({ name }) => name)];
      added.deploy(1);
      await world.sleep(300);
      added.undeploy();
    }
    await this.#arrive(environment);
    if (!random.chance(0.35)) return;

    await world.sleep(random.between(300, 1_500));
    await this.#leave(environment);
    Object.assign(environment, { site: former, addresses });
    for (const [at, service] of services.entries()) {
      service.account = left[at] ?? service.account;
      this.#asks(service, FAILED_OVER);
    }
    await this.#arrive(environment);
  }

  /** The operator has the table delivered again, or gives up the dead letters. The hold is lost either way. */
  async loseStore(environment: Environment): Promise<void> {
    const { site, services } = environment;
    await this.#leave(environment);
    new Site(this.#world).store.backUp(site.store)();
    const keeps = new Random(this.#world.scenario.seed + site.rows.length).chance(0.6);
    for (const service of services) {
      if (keeps)
        service.account = Object.assign(new Account(), { barredBelow: 0, owedFrom: site.truncatedBelow });
      else for (const { n, key } of site.rows) if (WAITING.includes(key)) service.account.forgiven.add(n);
      service.account.shaken(true);
      service.hasLostStore = true;
      service.doubts = keeps ? ['lost-store'] : [];
      this.#asks(service, keeps ? LOST : GIVEN_UP);
    }
    // A pipeline that has lost a hold pauses itself at its next start.
    const resume = (service: Service): Promise<void> =>
      succeed(service, ({ pipeline }) => pipeline.control.resume());
    this.#world.answered = (service) =>
      Promise.resolve(void this.#world.sleep(1_000).then(() => resume(service)));
    await this.#arrive(environment);
    await this.#world.sleep(1_000);
  }

  /** The pipeline begins anew in its place. */
  async reset(environment: Environment): Promise<void> {
    const service = this.#random.pick(environment.services);
    const flags = this.#random.chance(0.4) ? ['--reset', '--start', 'snapshot'] : ['--reset'];
    await service.stop();
    await this.#work(environment, 50);
    this.#crash();
    await succeed(service, (client) => setUp(service, client, flags));
    await this.#firstStart(service, false);
  }

  /** A deploy changes the pipeline's name, and is taken back. */
  async rename(environment: Environment): Promise<void> {
    await this.#stop(environment);
    await this.#work(environment, 50);
    const renamed = new Service(this.#world, environment, 'renamed');
    this.#asks(renamed, CONSUMER);
    renamed.deploy(1);
    await this.#refuses(renamed);
    renamed.undeploy();
    for (const service of environment.services) service.deploy(2);
  }

  /** A further consumer, in the same config or in one of its own. */
  async addPipeline(environment: Environment): Promise<void> {
    const [world, names] = [this.#world, environment.services.map(({ name }) => name)];
    const service = this.#serve(environment, `billing${String(world.services.length)}`);
    const [isApart, isSnapshot] = [this.#random.chance(0.5), this.#random.chance(0.3)];
    if (!isApart) service.config = [...names, service.name];
    if (isApart && !isSnapshot) {
      this.#asks(service, CONSUMER);
      service.deploy(1);
      return;
    }
    this.#crash();
    await succeed(service, (client) => setUp(service, client, isSnapshot ? ['--start', 'snapshot'] : []));
    await this.#firstStart(service, false);
  }

  /** An earlier release has a turn. A pipeline that it did not begin instead loses its record, as if 0.7.0 had run it with a scope. */
  async changeRelease(environment: Environment): Promise<void> {
    const [world, { site, services }] = [this.#world, environment];
    const [service] = services;
    if (service === undefined) return;
    const isUpgrade = service.isEarlierRelease;
    await service.stop();
    if (!service.hasPlainName && environment.addresses.length === 1)
      for (const note of ['environment', 'environment id'])
        await site.sqlStore().idLists?.().remove(service.name, note);
    if (service.hasPlainName) {
      service.isEarlierRelease = true;
      service.deploy(1);
      await this.#work(environment, 300);
      await world.settle(environment);
      await service.stop();
      service.isEarlierRelease = false;
    }
    if (isUpgrade) this.#asks(service, UPGRADED);
    this.#crash();
    service.deploy(2);
  }

  #add(site: Site, config: Partial<Environment> = {}): Environment {
    const { environments } = this.#world;
    const offsets = environments[0]?.offsets ?? new OffsetServer();
    const environment = { site, addresses: [site.address], offsets, services: [], ...config };
    environments.push(environment);
    return environment;
  }

  #serve(environment: Environment, name: string): Service {
    const service = new Service(this.#world, environment, name);
    environment.services.push(service);
    return service;
  }

  #asks(service: Service, truth: RegExp): void {
    Object.assign(service, { truth, mustAsk: true, question: null });
  }

  /** The next few processes, of any kind, die between two of their writes. */
  #crash(): void {
    const random = this.#random;
    this.#world.crashes = Array.from({ length: random.between(0, 4) }, () =>
      random.between(1, random.pick([3, 8, 20])),
    );
  }

  /** The application writes for some milliseconds. A transaction that commits late has a key of its own, since it would lock any other. */
  #work({ site }: Environment, span: number): Promise<void> {
    const [{ clock }, random] = [this.#world, this.#random];
    for (let rows = random.between(1, 7); rows > 0; rows -= 1) {
      const key = random.weighted({ a: 4, b: 3, held: 1, parked: 2, late: 1 });
      const begun = key === 'late' ? site.database.begin(clock.wall) : undefined;
      clock.after(random.between(0, span - 1), () => {
        site.write(begun === undefined ? key : `late ${String(site.rows.length)}`, begun);
      });
    }
    return this.#world.sleep(span);
  }

  /**
   * Several set-ups overlap, while the application may write.
   *
   * @param looksKnown an offset has its address or its cluster
   * @param isNamesake an offset has its name, so its rows may be those of a move
   */
  async #setUp(service: Service, looksKnown: boolean, isNamesake = false): Promise<void> {
    const [world, random, { environment }] = [this.#world, this.#random, service];
    const flags = random.chance(0.15) ? ['--start', 'snapshot'] : [];
    const work = random.chance(0.6) ? this.#work(environment, 200) : null;
    if (looksKnown || (isNamesake && (work !== null || environment.site.rows.length > 0)))
      service.truth = NEW;
    this.#crash();
    const attempts = Array.from({ length: random.between(1, 3) }, async () => {
      await world.sleep(random.between(0, 150));
      const error = await command(service, (client) => setUp(service, client, flags));
      if (error !== null && service.truth === null) world.broken('a set-up asks needlessly', error.message);
      return error;
    });
    const errors = await Promise.all(attempts);
    if (errors.some((error) => error !== null))
      await succeed(service, (client) => setUp(service, client, [...flags, '--new-environment']));
    // A deploy repeats the set-up, without the answer.
    if (errors.some((error) => error !== null)) await succeed(service, (client) => setUp(service, client));
    if (!isNamesake || work === null) service.truth = null;
    await work;
  }

  /** Two processes start at once, amid writes and faults. A client that has read the offset before must then see the owner's. */
  async #firstStart(service: Service, mayTruncate = true): Promise<void> {
    const [world, random, { environment, account }] = [this.#world, this.#random, service];
    const { site, addresses } = environment;
    if (random.chance(0.7)) await this.#work(environment, 50);
    if (mayTruncate && random.chance(0.15)) {
      for (const { n } of site.rows) account.forgiven.add(n);
      site.database.truncate();
      site.truncatedBelow = site.rows.length;
      service.truth = NEW;
    }
    world.crashes = [];
    const reader = service.client('reader', addresses[0] ?? '');
    const read = async ({ pipeline }: Client): Promise<void> => {
      const isMissing = (await pipeline.offsets.load(service.name)) === null;
      if (isMissing && account.handled.size > 0) world.broken('a client keeps a stale name', site.address);
    };
    await world.run(reader, read, true);
    const rehearse = async ({ pipeline }: Client): Promise<void> => {
      const doubt = (await internalsOf(pipeline)?.standing?.())?.doubt;
      if (doubt) throw doubt.error;
      await internalsOf(pipeline)?.rehearseStart(new AbortController().signal);
    };
    const refusal = await command(service, rehearse);
    if (refusal !== null && service.truth === null) world.broken('a check fails needlessly', refusal.message);
    if (refusal === null && account.forgiven.size === 0) service.truth = null;
    this.#crash();
    service.deploy(2);
    const faults = Array.from({ length: random.between(0, 2) }, async () => {
      await world.sleep(random.between(0, 250));
      this.#fault(environment);
    });
    await Promise.all([this.#work(environment, 300), ...faults]);
    await world.settle(environment);
    // No repair can tell a missing row from an old one whose id it has taken.
    site.database.contents.nextId += site.truncatedBelow;
    await world.sleep(1_200);
    await world.settle(environment);
    await world.sleep(500);
    await world.run(reader, read);
  }

  #fault(environment: Environment, restoreOffsets?: () => void): void {
    const [world, random, { site, offsets, services }] = [this.#world, this.#random, environment];
    const kind = random.weighted({ crash: 4, restart: 2, failover: 2, container: 1, log: 1, offsets: 3 });
    site.say(() => `${site.address} has a fault: ${kind}`);
    // After a restart, no other address is known to lead to the server until a process has run.
    world.usesTunnel = false;
    for (const service of services) {
      service.account.shaken();
      const [client] = service.running;
      if (kind === 'crash' && client !== undefined) service.kill(client);
    }
    // Only a checkpoint shows that a server in another container is the same.
    const hasRun = services.every(({ identity }) => identity !== null);
    if (kind === 'container' && hasRun) site.rename({ host: String(random.between(0, 2)) });
    if (kind === 'restart' || kind === 'container') site.restart();
    if (kind === 'failover') site.failOver();
    if (kind === 'log' && site.database.contents.nextId > site.truncatedBelow) site.database.loseLog();
    if (kind !== 'offsets') return;
    if (restoreOffsets !== undefined && random.chance(0.5)) restoreOffsets();
    else offsets.lose();
    for (const service of world.services.filter((one) => one.environment.offsets === offsets)) {
      service.account.shaken(true);
      service.hasBookmark = false;
    }
  }

  async #stop({ services }: Environment): Promise<void> {
    for (const service of services) await service.stop();
  }

  /** The processes stop in order or are killed, with or without a backlog. */
  async #leave(environment: Environment): Promise<void> {
    if (this.#random.chance(0.7)) await this.#world.settle(environment);
    this.#world.crashes = [];
    if (this.#random.chance(0.8)) return this.#stop(environment);
    for (const service of environment.services) service.undeploy();
    await this.#world.sleep(REPORTS_EXPIRE);
  }

  async #arrive(environment: Environment): Promise<void> {
    await this.#work(environment, 20);
    for (const service of environment.services) service.deploy(2);
    this.#crash();
    await this.#world.settle(environment);
  }

  /** Until the answer, neither a command nor a plain set-up takes over what another place has saved. */
  async #refuses(service: Service): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    await world.until(
      () => service.question !== null,
      'a start does not ask',
      () => service.name,
    );
    const commands: Record<string, (client: Client) => Promise<unknown>> = {
      setup: (client) => setUp(service, client),
      pause: ({ pipeline }) => pipeline.control.pause(),
      'offsets reset': ({ pipeline }) => pipeline.offset.reset(undefined, { force: true }),
      repair: ({ pipeline }) => pipeline.repair(),
      ...(service.environment.storeOf && {
        destroy: ({ pipeline }) => pipeline.destroy(),
        'setup --reset': (client) => setUp(service, client, ['--reset']),
      }),
    };
    for (const [name, work] of Object.entries(commands))
      if (
        random.chance(0.4) &&
        (await world.run(service.client(name, service.environment.addresses[0] ?? ''), work)) === null
      )
        world.broken('a command is not refused', name);
  }
}
