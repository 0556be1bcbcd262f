import { AdminServer, parseAddress } from '@strandline/admin';
import {
  ADMIN_TOKEN,
  adminFetch,
  createOutbox,
  insertRows,
  testDatabase,
  testRedis,
  waitUntil,
  watchFor,
} from '@strandline/test-kit';
import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  definePipeline,
  kafka,
  PermanentError,
  postgres,
  redisOffsets,
  relayKafka,
  type OutboxEvent,
  type Replay,
} from 'strandline';
import { describe, expect, it, vi } from 'vitest';
import { readNote } from '../../../packages/kafka/src/source/offsets/completed.js';
import { held, KafkaShop, NAME, offsetOf } from '../shared/kafka-shop.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';
import { moduleOf } from '../shared/threads-shop.js';

interface Gate {
  readonly opened: Promise<void>;
  open(): void;
}

function gate(): Gate {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

/** So many records over so many partitions, ten keys in each. */
function spread(count: number, partitions: number): [number, string][] {
  return Array.from({ length: count }, (_, n) => {
    const partition = n % partitions;
    return [partition, `k${String(partition)}-${String(Math.floor(n / partitions) % 10)}`];
  });
}

describe('a pipeline on a topic of Kafka', () => {
  it('is shared by its processes: in order per key while one joins and leaves, saved as watermark and completed set', async () => {
    await using shop = await KafkaShop.open(4);
    shop.act = () => sleep(2);
    const one = await shop.start();
    let isOver = false;
    const load = async (): Promise<void> => {
      while (!isOver) await shop.produce(...spread(80, 4));
    };
    const loading = load();
    await shop.history.untilSucceeded(80);
    const two = await shop.start();
    await shop.untilHeld([one, 2], [two, 2]);
    expect([...held(one), ...held(two)].sort()).toEqual([0, 1, 2, 3]);
    const joined = shop.produced;
    await waitUntil('both have handled some', () => shop.produced > joined + 160);
    await two.stop();
    await shop.untilHeld([one, 4]);
    isOver = true;
    await loading;
    await shop.history.untilSucceeded(shop.produced);
    expect(shop.faults()).toEqual([]);
    expect(shop.history.ids('succeeded')).toHaveLength(shop.produced);
    expect(new Set(shop.history.entries.map(({ run }) => run))).toEqual(new Set([1, 2]));

    const free = gate();
    shop.act = ({ key }) => (key === 'slow' ? free.opened : undefined);
    await shop.produce([1, 'slow'], [1, 'a'], [1, 'b'], [1, 'slow'], [1, 'c']);
    await shop.history.untilSucceeded(shop.produced - 2);
    const at = offsetOf(shop.history.ofKey('slow')[0]?.positions[0] ?? '');
    const place = (distance: number): string => `1:${String(at + distance)}`;
    const runs = [
      { first: place(1), last: place(2) },
      { first: place(4), last: place(4) },
    ];
    await waitUntil('what is settled above the slow one is saved', async () => {
      const { offset, metadata } = (await shop.committed(1)) ?? {};
      if (offset !== BigInt(at)) return false;
      return JSON.stringify(readNote(metadata ?? null, 1, at - 1)?.completed) === JSON.stringify(runs);
    });
    expect(one.status().savedWatermark?.split(' ')[1]).toBe(place(-1));
    free.open();
    await waitUntil('all is saved', async () => (await shop.committed(1))?.offset === BigInt(at + 5));
    expect(shop.faults()).toEqual([]);
  });

  it('keeps a key parked, and its order, across a move to another topic', async () => {
    await using shop = await KafkaShop.open(1);
    const handled: unknown[] = [];
    let isBroken = true;
    const define = (topic: string) =>
      shop.keep(
        definePipeline({
          ...shop.common,
          source: kafka({ ...shop.source, topic }),
          history: { retention: '1h', payloads: true },
          parking: { poll: 20 },
          handle({ key, payloadText }) {
            if (key === 'bad' && isBroken) throw new PermanentError('no stock');
            if (key === 'bad') handled.push(payloadText);
          },
        }),
      );
    const produce = (topic: string, ...records: [string, string][]) =>
      shop.kafka.produce(
        topic,
        records.map(([key, value]) => ({ partition: 0, key, value })),
      );
    const before = define(shop.topic);
    await before.start();
    await produce(shop.topic, ['fine', '0'], ['fine', '0'], ['bad', '1']);
    await waitUntil('the key is parked', () => before.status().savedWatermark === '0:2');
    await before.stop();

    const topic = await shop.kafka.topic(1);
    await produce(topic, ['bad', '2'], ['bad', '3'], ['bad', '4']);
    await define(topic).offset.reset(undefined, { force: true });
    const after = define(topic);
    await after.start();
    await waitUntil('the new events wait', async () => (await after.deadLetters?.counts())?.waiting === 4);
    isBroken = false;
    await after.deadLetters?.retry({ key: 'bad' });
    await waitUntil('the key is live', async () => (await after.deadLetters?.counts())?.waiting === 0);
    expect(handled.splice(0)).toEqual(['1', '2', '3', '4']);

    const replay = await after.replay({ from: 'earliest', allowIncomplete: true });
    expect(await replay.finished).toMatchObject({ state: 'completed', events: 6, complete: false });
    expect(handled).toEqual(['1', '2', '3', '4']);
  });

  it('parks a key, and works it off in the process that has its partition by then', async () => {
    await using shop = await KafkaShop.open(2);
    const free = gate();
    let isBroken = true;
    shop.act = ({ key }) => {
      if (key !== 'bad') return undefined;
      if (isBroken) throw new PermanentError('no stock');
      return free.opened;
    };
    const one = await shop.start();
    await shop.produce([1, 'bad'], [1, 'bad'], [1, 'fine'], [1, 'bad'], [0, 'fine0']);
    const waiting = async (count: number): Promise<void> => {
      const look = async (): Promise<boolean> => (await one.deadLetters?.counts())?.waiting === count;
      await waitUntil(`${String(count)} letters wait`, look);
    };
    await waiting(3);
    const listed = (await one.deadLetters?.list({ key: 'bad' })) ?? [];
    expect(listed.map(({ event }) => event.position)).toEqual(['1:0', '1:1', '1:3']);
    expect(listed[0]?.failure).toMatchObject({ attempts: 1, error: { message: 'no stock' } });

    const two = await shop.start();
    await shop.untilHeld([one, 1], [two, 1]);
    await one.stop();
    await shop.untilHeld([two, 2]);
    await shop.produce([1, 'bad'], [1, 'fine']);
    const desk = shop.define();
    const count = async (): Promise<number | undefined> => (await desk.deadLetters?.counts())?.waiting;
    await waitUntil('the next one follows', async () => (await count()) === 4);
    isBroken = false;
    expect(await desk.deadLetters?.retry({ key: 'bad' })).toEqual(['bad']);
    await shop.history.until('it is tried again', () => shop.history.isRunning('bad', 2));

    // The first one of it runs while its partition is given away.
    const three = await shop.start();
    await shop.produce([1, 'bad']);
    const stopping = two.stop();
    await watchFor(300, 'nobody else has it', () => !shop.history.isRunning('bad', 4));
    free.open();
    await stopping;
    await shop.untilHeld([three, 2]);
    await shop.history.untilSucceeded(shop.produced);
    expect(shop.faults()).toEqual([]);
    const handled = shop.history.ofKey('bad').filter(({ what }) => what === 'succeeded');
    expect(handled.map(({ positions }) => positions[0])).toEqual(['1:0', '1:1', '1:3', '1:4', '1:6']);
    expect(handled.map(({ run }) => run)).toEqual(expect.arrayContaining([2, 4]));
    await waitUntil('nothing waits', async () => (await count()) === 0);
  });

  it('replays from a bookmark, a time, and a position of one partition, beside what runs', async () => {
    await using shop = await KafkaShop.open(4);
    const events = new Map<string, OutboxEvent>();
    shop.act = (event) => events.set(event.id, event);
    const pipeline = await shop.start();
    await shop.produce(...spread(80, 4));
    await shop.history.untilSucceeded(80);
    const time = (): number[] =>
      [...events.values()].map(({ transaction }) => Date.parse(transaction.commitTime));
    const lastTime = Math.max(...time());
    await waitUntil('the clock goes on', () => Date.now() > lastTime + 1);
    await shop.produce(...spread(40, 4));
    await shop.history.untilSucceeded(120);
    const between = new Date(lastTime + 1).toISOString();
    await pipeline.bookmark('before-the-last');
    await shop.produce(...spread(8, 4));
    await shop.history.untilSucceeded(128);
    const all = [0, 1, 2, 3].map((n) => `${String(n)}:31`).join(' ');
    await waitUntil('all is saved', () => pipeline.status().savedWatermark === all);
    const saved = await pipeline.offset.show();

    const replayed = async (
      from: Parameters<typeof pipeline.replay>[0]['from'],
    ): Promise<[string[], Awaited<Replay['finished']>]> => {
      const positions: string[] = [];
      const handler = ({ position }: OutboxEvent): void => void positions.push(position);
      const replay = await pipeline.replay({ from, handler });
      return [positions, await replay.finished];
    };
    const range = (partition: number, from: number): string[] =>
      Array.from({ length: 32 - from }, (_, n) => `${String(partition)}:${String(from + n)}`);
    const inEach = (from: number): string[] => [0, 1, 2, 3].flatMap((partition) => range(partition, from));
    const perPartition = (positions: readonly string[]): string[] =>
      [0, 1, 2, 3].flatMap((n) => positions.filter((one) => one.startsWith(`${String(n)}:`)));

    const [fromBookmark, summary] = await replayed({ bookmark: 'before-the-last' });
    expect(perPartition(fromBookmark)).toEqual(inEach(30));
    expect(summary).toMatchObject({
      state: 'completed',
      events: 8,
      from: all.replaceAll('31', '29'),
      to: all,
    });
    const [fromTime] = await replayed({ time: between });
    expect(fromTime.toSorted()).toEqual(inEach(20).toSorted());
    const [fromPosition, one] = await replayed({ position: '3:17' });
    expect(fromPosition.toSorted()).toEqual(range(3, 18).toSorted());
    expect(one).toMatchObject({ from: '3:17', to: '3:31', events: 14 });
    // By key it is in order: of each key the offsets grow.
    for (const positions of [fromBookmark, fromTime, fromPosition]) {
      const last = new Map<string, number>();
      for (const position of positions) {
        const key = [...events.values()].find((event) => event.position === position)?.key ?? '';
        expect(offsetOf(position)).toBeGreaterThan(last.get(key) ?? -1);
        last.set(key, offsetOf(position));
      }
    }
    // The owner raises the revision by itself. Anyone else would have to raise the epoch to write.
    expect((await pipeline.offset.show()).offset).toMatchObject({
      watermark: saved.offset?.watermark,
      epoch: saved.offset?.epoch ?? expect.fail('There is no offset.'),
    });
    expect([...shop.storage.keys()].filter((name) => name.includes('replay'))).toEqual([]);
    expect(shop.history.succeeded.size).toBe(128);
  });

  it('answers the command, which looks at it from outside', async () => {
    await using redis = await testRedis();
    await using folder = new CommandFolder();
    await using shop = await KafkaShop.open(2);
    const offsets = { url: redis.url, keyPrefix: redis.prefix };
    writeFileSync(
      folder.file(CONFIG),
      `import { deadLetters, definePipeline, kafka, redisOffsets } from 'strandline';
      export default definePipeline({
        name: '${NAME}',
        source: kafka(${JSON.stringify(shop.source)}),
        offsets: redisOffsets(${JSON.stringify(offsets)}),
        deadLetters: deadLetters(${JSON.stringify(shop.store)}),
        handle() {},
      });`,
    );
    shop.act = ({ key }) => {
      if (key === 'bad') throw new PermanentError('no stock');
    };
    const live = await shop.start({ offsets: redisOffsets(offsets) });
    await shop.untilHeld([live, 2]);
    await shop.produce([0, 'a'], [1, 'bad'], [1, 'bad'], [0, 'b'], [1, 'c']);
    await waitUntil('all is saved', () => live.status().savedWatermark === '0:1 1:2');
    /** What it writes when it has done what it was asked for. */
    const says = async (...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await folder.ask(args);
      const rest = stderr.replace(/^strandline: acting on kafka:.*\n/, '');
      expect({ args, code, rest }).toEqual({ args, code: 0, rest: '' });
      return stdout;
    };

    // Processes are reported once a second.
    const status = await waitUntil('the report is new enough', async () => {
      const { stdout } = await folder.ask(['status', '--verbose']);
      return (
        / 2 parked.* key bad \(parked\)\n.*streaming, 0 records to read\n +work +0 events/s.test(stdout) &&
        stdout
      );
    });
    expect(status).toMatch(/ running +partitions 0-1: /);
    expect(status).toMatch(/ parked +2 dead letters waiting in 1 key, 0 skipped events, 1 key parked\n/);
    expect(status).toMatch(/^shop {2}running in 1 process\n/);
    expect(status).toMatch(/ saved +0:1 1:2, .* epoch 1\n/);
    expect(status).toMatch(/ lag +0 events, 0 s\n/);
    expect(status).toMatch(/^[^!]*! 1 key parked[^!]*$/);
    expect((await folder.ask(['status'])).code).toBe(1);
    const shown = await says('offsets', 'show');
    expect(shown).toMatch(/^watermark +0:1 1:2$/m);
    expect(shown).toMatch(/^log begins after +0:-1 1:-1$/m);
    expect(shown).toMatch(/^offset still in log +yes$/m);

    expect(await says('bookmark', 'create', 'here')).toMatch(
      /^Created bookmark "here" at 0:1 1:2 for pipeline "shop"\.\n/,
    );
    await shop.produce([0, 'a'], [1, 'c'], [1, 'd']);
    expect(await says('bookmark', 'list')).toMatch(/^here .* 0:1 1:2$/m);
    const counted = await says('replay', '--from', 'here', '--dry-run');
    expect(counted).toContain('completed: 3 events of 3 keys would be handled');
    const range: unknown = JSON.parse(await says('replay', '--from', 'here', '--dry-run', '--json'));
    expect(range).toMatchObject({ from: '0:1 1:2', to: '0:2 1:4' });
    const ofOne = await says('replay', '--from', '1:1', '--dry-run');
    expect(ofOne).toContain('completed: 3 events of 2 keys would be handled');
    const lines = (await says('tail', '--from', '1:1', '--limit', '2', '--payload')).split('\n');
    expect(lines[0]).toMatch(/ {2}c {2}- {2}\S+\/1\/2 {2}1:2 {2}\{"number":4\}$/);
    expect(lines[1]).toMatch(/ {2}c {2}- {2}\S+\/1\/3 {2}1:3 {2}\{"number":6\}$/);

    const letterLines = await says('dead-letters', 'list');
    expect(letterLines).toMatch(/^1 +bad .* failed +1 .*PermanentError: no stock$/m);
    expect(letterLines).toContain('shop: 2 dead letters waiting in 1 key, 0 skipped events\n');
    const found = await says('doctor', '--verbose');
    expect(found).toMatch(/pass {2}kafka-topic +\S+ with 2 partitions\n/);
    expect(found).toMatch(/pass {2}kafka-history /);
    expect(found).toMatch(
      /pass {2}letters-limits +2 of 1000000 dead letters, 2 of 100000 for the largest key\n/,
    );
    expect(found).toMatch(/pass {2}letters-waiting +1 key is parked, the oldest for \d.*\n/);
    expect(found).toContain('\n0 fail, ');
  });

  it('is looked at and changed through the admin API of any of its processes', async () => {
    await using shop = await KafkaShop.open(2);
    const free = gate();
    shop.act = ({ key }) => (key.startsWith('slow') ? free.opened : undefined);
    const one = await shop.start();
    const two = await shop.start();
    await shop.untilHeld([one, 1], [two, 1]);
    const [far = -1, near = -1] = [held(one)[0], held(two)[0]];
    await using server = new AdminServer({
      pipelines: [two],
      address: parseAddress('0'),
      token: ADMIN_TOKEN,
      log: shop.log,
    });
    const url = `${await server.start()}/api/v1/pipelines/${NAME}`;
    const get = async (path = ''): Promise<unknown> => (await adminFetch(url + path)).json();
    const post = async (path: string, body: object): Promise<unknown> => {
      const headers = { 'content-type': 'application/json' };
      return (await adminFetch(url + path, { method: 'POST', headers, body: JSON.stringify(body) })).json();
    };

    await shop.produce([near, 'slow'], [near, 'slow'], [near, 'fine']);
    await shop.history.untilSucceeded(1);
    expect(await get()).toMatchObject({
      ...{ name: NAME, source: 'kafka', offsets: 'kafka+memory', state: 'running' },
      look: { unsettled: 2, partitions: [near], watermark: `${String(near)}:-1`, turns: [{ key: 'slow' }] },
      health: { ready: true, reasons: [] },
      instances: [{ state: 'running' }, { state: 'running' }],
    });
    const whole = await waitUntil('both owners have reported', async () => {
      const { report } = (await get()) as { report: { look?: { unsettled: number; partitions: number[] } } };
      return report.look?.unsettled === 2 && report.look.partitions.length === 2 ? report.look : null;
    });
    expect(whole).toMatchObject({ partitions: [0, 1], turns: [{ key: 'slow' }] });
    const place = (offset: number): string => `${String(near)}:${String(offset)}`;
    expect(await get('/strands')).toMatchObject({
      strands: [{ key: 'slow', state: 'running', depth: 2, head: { position: place(0) } }],
    });
    expect(await get('/key?key=slow')).toMatchObject({
      owned: true,
      waiting: [
        { position: place(0), inFlight: true },
        { position: place(1), inFlight: false },
      ],
    });
    expect(await get(`/payload?key=slow&position=${place(1)}`)).toMatchObject({ text: '{"number":1}' });
    expect(await get('/offset')).toMatchObject({ offset: { log: { head: near === 0 ? '0:2 1:-1' : '0:-1 1:2', reachable: true } } }); // prettier-ignore

    // The process that is asked has not the partition of this key.
    const order = { key: 'far', note: 'wait' };
    expect(await post('/keys/hold', order)).toMatchObject({ changed: true, held: order });
    await waitUntil('it is held there', async () => (await one.key('far')).held !== null);
    await shop.produce([far, 'far'], [far, 'other']);
    await waitUntil('the other key goes on', () => shop.history.ofKey('other').length === 2);
    expect(one.status()).toMatchObject({ held: 1, unsettled: 1 });
    expect(shop.history.ofKey('far')).toEqual([]);
    expect(await get('/key?key=far')).toMatchObject({ owned: false, strand: null, held: order });
    expect(await one.key('far')).toMatchObject({ owned: true, strand: { state: 'held', depth: 1 } });
    expect(await post('/keys/release', { key: 'far' })).toMatchObject({ changed: true, was: order });
    await waitUntil('it goes on', () => shop.history.ofKey('far').length === 2);
    free.open();
    await shop.history.untilSucceeded(shop.produced);
    expect(shop.faults()).toEqual([]);
  });

  it('runs, replays, tails and stops over many partitions without a warning of Node', async () => {
    const warned = vi.spyOn(process, 'emitWarning');
    await using shop = await KafkaShop.open(24);
    await shop.produce(...spread(48, 24));
    const pipeline = await shop.start();
    await shop.history.untilSucceeded(48);
    const replay = await pipeline.replay({ from: 'earliest', handler: () => undefined });
    expect(await replay.finished).toMatchObject({ events: 48 });
    const tailed = new Set<string>();
    for await (const { id } of pipeline.tail({ from: 'earliest' })) if (tailed.add(id).size === 48) break;
    await pipeline.stop();
    expect(warned.mock.calls.map(([warning]) => (warning as Error).stack)).toEqual([]);
  });

  it('says so when a replay from a time begins where records were deleted', async () => {
    await using shop = await KafkaShop.open(1);
    await shop.produce([0, 'a'], [0, 'b'], [0, 'c']);
    const pipeline = shop.define();
    const replayed = async (): Promise<object> =>
      (await pipeline.replay({ from: { time: '2020-01-01T00:00:00Z' } })).finished;
    expect(await replayed()).toMatchObject({ events: 3, complete: true });
    const partitions = [{ partition: 0, offset: 2n }];
    await shop.kafka.admin.deleteRecords({ topics: [{ name: shop.topic, partitions }] });
    expect(await replayed()).toMatchObject({ events: 1, complete: false });
  });

  it('gives a handler behind a relay the id, key, type and payload that it gets of the outbox', async () => {
    await using database = await testDatabase();
    const { outbox, ...server } = await createOutbox(database);
    await database.pool.query(`ALTER TABLE outbox ADD type text DEFAULT 'OrderPlaced'`);
    const source = postgres({ ...server, outbox: { ...outbox, type: 'type', payloadFormat: 'json' } });
    await using shop = await KafkaShop.open(2);
    const [direct, relayed]: [object[], object[]] = [[], []];
    const partsOf = ({ id, key, type, payload }: OutboxEvent): object => ({ id, key, type, payload });
    const topic = (event: OutboxEvent): string => {
      direct.push(partsOf(event));
      return shop.topic;
    };
    const handle = relayKafka({ brokers: shop.kafka.brokers, topic, transactionalId: shop.topic });
    await shop.keep(definePipeline({ ...shop.shared, name: 'relay', source, handle })).start();
    shop.act = (event) => relayed.push(partsOf(event));
    await shop.start();
    await insertRows(database.pool, [{ key: 'ä', payload: '{"total":1}' }]);
    await shop.history.untilSucceeded(1);
    expect(relayed).toEqual(direct);
    expect(relayed).toMatchObject([{ key: 'ä', type: 'OrderPlaced' }]);
  });

  it('hands batches of one key to a handler', async () => {
    await using shop = await KafkaShop.open(2);
    const free = gate();
    const batches: string[][] = [];
    const pipeline = shop.keep(
      definePipeline({
        ...shop.common,
        batch: { max: 3 },
        async handle(events: readonly OutboxEvent[]) {
          batches.push(events.map(({ key, position }) => `${key} ${position}`));
          await free.opened;
        },
      }),
    );
    await pipeline.start();
    const keys = ['a', 'a', 'b', 'a', 'a', 'a'].map((key) => [1, key] as const);
    await shop.produce(...keys, [0, 'c']);
    await waitUntil('all are here', () => pipeline.status().unsettled === 7);
    free.open();
    await waitUntil('all is saved', () => pipeline.status().savedWatermark === '0:0 1:5');
    const ofA = batches.filter(([first]) => first?.startsWith('a'));
    expect(ofA.flat()).toEqual(['a 1:0', 'a 1:1', 'a 1:3', 'a 1:4', 'a 1:5']);
    expect(Math.max(...ofA.map(({ length }) => length))).toBe(3);
    expect(batches.every((batch) => new Set(batch.map((one) => one[0])).size === 1)).toBe(true);
  });

  it('runs its handlers in threads', async () => {
    await using shop = await KafkaShop.open(2);
    const pipeline = shop.keep(definePipeline({ ...shop.common, threads: 2, handle: moduleOf('handler') }));
    await pipeline.start();
    await shop.produce(...spread(60, 2));
    await waitUntil('all is saved', () => pipeline.status().savedWatermark === '0:29 1:29');
    const calls = shop.log.lines
      .filter(({ message }) => message === 'history')
      .map(({ fields }) => fields as { what: string; key: string; position: string; threadId: number });
    expect(new Set(calls.map(({ threadId }) => threadId)).size).toBe(2);
    for (const key of new Set(calls.map((call) => call.key))) {
      const ofKey = calls.filter((call) => call.key === key);
      const places = [0, 1, 2].map((n) => n * 10 + Number(key.split('-')[1]));
      const expected = places.flatMap((n) => [`started ${String(n)}`, `succeeded ${String(n)}`]);
      expect(ofKey.map(({ what, position }) => `${what} ${String(offsetOf(position))}`)).toEqual(expected);
      expect(new Set(ofKey.map(({ threadId }) => threadId)).size).toBe(1);
    }
  });
});
