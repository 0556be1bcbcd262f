import { sourceKinds, storedName, waitUntil } from '@strandline/test-kit';
import { fileOffsets, type OutboxEvent, type Pipeline } from 'strandline';
import { describe, expect, test } from 'vitest';
import { Services, type Service } from '../shared/init-services.js';

type Row = readonly [table: string, id: number, key: string, payload?: string];

const BOTH = "['outbox', 'other']";
const ONE = "['outbox']";
const TABLES = /table: .*,/;

const labelOf = ({ payloadText }: OutboxEvent): string => payloadText ?? '';

/** A service whose held key keeps the watermark in front of the rows that a test inserts. */
class Stage implements AsyncDisposable {
  private constructor(
    readonly shop: Services,
    readonly service: Service,
  ) {}

  static async create(kind: Services['kind'], tables: string): Promise<Stage> {
    const shop = await Services.create(kind);
    for (const statement of ['drop table outbox', ...['outbox', 'other'].map(tableDdl)])
      await shop.db.run(statement);
    const service = await shop.add({ tables: ['outbox', 'other'] });
    service.edit(TABLES, `table: ${tables},`);
    service.fails = ({ key }) => key === 'order';
    return new Stage(shop, service);
  }

  /** Runs until so many dead letters wait, and stops. */
  async park(count: number, ...transactions: readonly (readonly Row[])[]): Promise<void> {
    const pipeline = await this.service.start();
    await pipeline.control.hold('held');
    for (const rows of transactions) await this.commit(rows);
    await waitUntil('they are parked', async () => (await waiting(pipeline)) === count);
    await this.service.stop();
  }

  async commit(rows: readonly Row[]): Promise<void> {
    await this.shop.transaction(
      rows.map(
        ([table, id, key, payload = String(id)]) =>
          `insert into ${table} (id, k, payload) values (${String(id)}, '${key}', '${payload}')`,
      ),
    );
  }

  /** Starts, and waits until the log has been read and the key's events are stored. */
  async reread(marker: number): Promise<Pipeline> {
    const pipeline = await this.service.start();
    await this.commit([['outbox', marker, 'order']]);
    await waitUntil('the marker is parked', async () =>
      (await pipeline.deadLetters?.list({ key: 'order' }))?.some(
        ({ event }) => labelOf(event) === String(marker),
      ),
    );
    return pipeline;
  }

  async expectReleased(pipeline: Pipeline, expected: readonly string[]): Promise<void> {
    const { service } = this;
    expect(await waiting(pipeline)).toBe(expected.length);
    service.handled.length = 0;
    service.fails = () => false;
    expect(await pipeline.retryAll()).toMatchObject({ parked: 1 });
    await waitUntil('none waits', async () => (await waiting(pipeline)) === 0);
    expect(service.handled.filter(({ key }) => key === 'order').map(labelOf)).toEqual(expected);
  }

  async savedIdentity(): Promise<Readonly<Record<string, string>> | undefined> {
    await using offsets = fileOffsets({ directory: this.service.offsetsDirectory });
    return (await offsets.load(await storedName(offsets, this.service.name)))?.identity;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.shop[Symbol.asyncDispose]();
  }
}

/** Its primary key is not the event id, so a transaction can repeat an id. */
function tableDdl(name: string): string {
  return `create table ${name} (n serial primary key, id bigint, k varchar(20), payload text)`;
}

async function waiting(pipeline: Pipeline): Promise<number | undefined> {
  return (await pipeline.deadLetters?.counts())?.waiting;
}

const HELD: readonly Row[] = [['outbox', 1, 'held']];
const MIXED: readonly Row[] = [
  ['other', 1, 'invoice'],
  ['other', 2, 'invoice'],
  ['outbox', 2, 'order'],
  ['outbox', 3, 'order'],
];

describe.each(sourceKinds)('dead letters after a change of outboxes on %s', (kind) => {
  describe.each([
    { change: 'added', before: ONE, after: BOTH },
    { change: 'removed', before: BOTH, after: ONE },
  ])('with a table $change', ({ change, before, after }) => {
    test('are stored once and in order, also across a restart', async () => {
      await using stage = await Stage.create(kind, before);
      await stage.park(3, HELD, MIXED, [['outbox', 4, 'order']]);
      stage.service.edit(TABLES, `table: ${after},`);
      await (await stage.reread(5)).stop();
      const pipeline = await stage.reread(6);
      await stage.expectReleased(pipeline, ['2', '3', '4', '5', '6']);

      await pipeline.control.release('held');
      await waitUntil(
        'the offset is past them',
        async () => (await stage.savedIdentity())?.['renumbered'] === 'no',
      );
    });

    // The case above has each source renumber its rows in both directions. The others take one direction on each.
    if (change !== (kind === 'postgres' ? 'added' : 'removed')) return;

    test('keep their order when the watermark stops inside their transaction', async () => {
      await using stage = await Stage.create(kind, before);
      await stage.park(2, HELD, [...MIXED.slice(0, 3), ['outbox', 7, 'inside'], ...MIXED.slice(3)]);
      stage.service.edit(TABLES, `table: ${after},`);
      const stopped = await stage.service.define();
      await stopped.control.hold('inside');
      await stopped.control.release('held');
      await (await stage.reread(5)).stop();
      await stage.expectReleased(await stage.reread(6), ['2', '3', '5', '6']);
    });

    test('are told apart from rows with the same id in their transaction', async () => {
      await using stage = await Stage.create(kind, before);
      stage.service.fails = (event) => event.key === 'order' && labelOf(event) !== 'first';
      const twins = ['first', 'second', 'third'].map((payload): Row => ['outbox', 2, 'order', payload]);
      await stage.park(2, HELD, [['other', 1, 'invoice'], ...twins]);
      stage.service.edit(TABLES, `table: ${after},`);
      await stage.expectReleased(await stage.reread(5), ['second', 'third', '5']);
    });
  });
});
