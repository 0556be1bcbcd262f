import { testSeed, type DatabaseKind } from '@strandline/test-kit';
import * as fc from 'fast-check';
import type { TenantStage } from '../../shared/tenant-stage.js';

/** Types between which a server can convert these values. */
interface Family {
  readonly types: readonly string[];
  /** An SQL expression that differs for each row number. */
  value(n: number): string;
}

const uuid = (n: number): string =>
  `6ccd780c-baba-${'147'.charAt(n % 3)}026-9564-${String(n * 100).padStart(12, '0')}`;
const labels = Array.from({ length: 60 }, (_, n) => `'l${String(n)}'`);

const MYSQL: readonly Family[] = [
  {
    types: ['int', 'bigint unsigned', 'int(8) zerofill', 'decimal(12,2)', 'double'],
    value: (n) => String(2_000_000_000 + n),
  },
  {
    types: ['char(9) charset latin1', 'varchar(300)', 'varchar(9) charset utf16', 'char(9) charset cp1250'],
    value: (n) => `'é€${String(n)}'`,
  },
  { types: ['varbinary(20)', 'binary(20)'], value: (n) => `concat('${String(n)}', x'ff00')` },
  {
    types: [
      `enum(${labels.join()})`,
      `enum(${labels.toReversed().join()})`,
      `set(${labels.join()})`,
      'varchar(9)',
    ],
    value: (n) => `'l${String(n)}'`,
  },
  { types: ['datetime', 'datetime(3)', 'datetime(6)'], value: (n) => `'${String(2000 + n)}-03-29 02:30:00'` },
];

const asUuid = (n: number): string => `cast('${uuid(n)}' as uuid)`;
const asInet6 = (n: number): string => `cast('2001:db8:${String(n + 1)}::' as inet6)`;
const asInet4 = (n: number): string => `cast('192.${String(n)}.0.0' as inet4)`;

/** The first family of each database is that of the `outbox` table. */
export const FAMILIES: Readonly<Record<DatabaseKind, readonly Family[]>> = {
  postgres: [
    { types: ['text', 'uuid', 'varchar(40)', 'char(40)'], value: (n) => `'${uuid(n)}'` },
    { types: ['numeric', 'numeric(12,2)', 'float8'], value: String },
    { types: ['int', 'bigint', 'text'], value: String },
  ],
  mysql: MYSQL,
  mariadb: [
    { types: ['char(36)', 'uuid'], value: asUuid },
    { types: ['uuid', 'binary(16)'], value: asUuid },
    { types: ['binary(16)', 'uuid'], value: asUuid },
    { types: ['inet6', 'binary(16)'], value: asInet6 },
    { types: ['varchar(50)', 'inet6'], value: asInet6 },
    { types: ['binary(4)', 'inet4'], value: asInet4 },
    { types: ['inet4', 'varchar(20)'], value: asInet4 },
    ...MYSQL,
  ],
};

const PAYLOADS: Readonly<Record<DatabaseKind, readonly string[]>> = {
  postgres: ['text', 'json', 'jsonb'],
  mysql: ['longtext', 'json', 'text'],
  mariadb: ['longtext', 'json', 'longtext collate utf8mb4_bin', 'text'],
};

type Mapped = 'id' | 'k' | 'payload';

/** An outbox table that undergoes seeded migrations. It reports its rows as the server prints them. */
export class MigratedTable {
  readonly #stage: TenantStage;
  readonly #family: Family;
  readonly #name: string;
  readonly #choices: number[];
  readonly #types: Record<Mapped, string>;
  #rows = 0;

  static async draw(stage: TenantStage, family: Family, index: number): Promise<MigratedTable> {
    const choices = await fc.sample(fc.noBias(fc.nat()), { seed: testSeed + index, numRuns: 1_000 });
    return new MigratedTable(stage, family, index, choices);
  }

  private constructor(stage: TenantStage, family: Family, index: number, choices: number[]) {
    const [type = ''] = family.types;
    this.#stage = stage;
    this.#family = family;
    this.#name = index === 0 ? 'outbox' : `t${String(index)}`;
    this.#choices = choices;
    this.#types = { id: type, k: type, payload: this.#oneOf(PAYLOADS[stage.kind]) };
  }

  async create(): Promise<void> {
    const { id, k, payload } = this.#types;
    await this.#stage.sql(
      `create table ${this.#name} (n int primary key, id ${id}, k ${k}, payload ${payload})`,
    );
  }

  async insert(): Promise<string[]> {
    const n = (this.#rows += 1);
    const valueOf = (name: Mapped, row: number): string =>
      this.#types[name].startsWith('binary')
        ? `cast(${this.#family.value(row)} as ${this.#types[name]})`
        : this.#family.value(row);
    const values = [n, valueOf('id', n), valueOf('k', 0), `'{"n": ${String(n)}}'`];
    await this.#stage.sql(`insert into ${this.#name} (n, id, k, payload) values (${values.join(', ')})`);
    return (await this.rows()).at(-1) ?? [];
  }

  /** In the form of `fieldsOf`. */
  async rows(): Promise<string[][]> {
    const columns = (['id', 'k', 'payload'] as const).map((name) => {
      const type = this.#types[name];
      if (type.includes('binary')) return `concat('0x', lower(hex(${name}))) as ${name}`;
      return `concat(${name}${type.includes('zerofill') ? ' + 0' : ''}) as ${name}`;
    });
    const rows = await this.#stage.sql(`select ${columns.join(', ')} from ${this.#name} order by n`);
    const format = this.#types.payload.startsWith('json') ? 'json' : 'text';
    return rows.map((row) => [...Object.values(row).map(String), format]);
  }

  /** Changes the type of one or two mapped columns, in one of the ways that people and tools do. */
  async migrate(): Promise<void> {
    const changed = [
      ...new Set([this.#oneOf(['id', 'k'] as const), this.#oneOf(['id', 'k', 'payload'] as const)]),
    ];
    for (const name of changed) {
      const types = name === 'payload' ? PAYLOADS[this.#stage.kind] : this.#family.types;
      this.#types[name] = this.#oneOf(types.filter((type) => type !== this.#types[name]));
    }
    if (this.#stage.kind === 'postgres') await this.#migratePostgres(changed);
    else await this.#migrateMysql(changed);
  }

  async #migratePostgres(changed: readonly Mapped[]): Promise<void> {
    const alter = `alter table ${this.#name}`;
    for (const name of changed) {
      const type = this.#types[name];
      const converted = `trim(${name}::text)::${type}`;
      const inPlace = [`${alter} alter ${name} type ${type} using ${converted}`];
      const byCopy = [
        `${alter} add next ${type}`,
        `update ${this.#name} set next = ${converted}`,
        `${alter} drop ${name}`,
        `${alter} rename next to ${name}`,
      ];
      await this.#stage.sql(...this.#oneOf([inPlace, byCopy]));
    }
  }

  async #migrateMysql(changed: readonly Mapped[]): Promise<void> {
    const table = this.#name;
    const position = (): string => this.#oneOf(['', ' first', ' after n']);
    const modify = changed.map((name) => `modify ${name} ${this.#types[name]}${position()}`).join(', ');
    const swap = [
      `alter table _new ${modify}`,
      `insert into _new (n, id, k, payload) select n, id, k, payload from ${table}`,
      `rename table ${table} to _old, _new to ${table}`,
      'drop table _old',
    ];
    const [shown] = await this.#stage.sql(`show create table ${table}`);
    const statements = this.#oneOf([
      [`alter table ${table} ${modify}`],
      changed.flatMap((name) => [
        `alter table ${table} change column \`${name}\` renamed ${this.#types[name]}`,
        `ALTER TABLE ${table} CHANGE renamed ${name} ${this.#types[name]} COMMENT 'a, (b'`,
      ]),
      // gh-ost, and then pt-online-schema-change.
      [`create /* gh-ost */ table _new like ${table}`, ...swap],
      [String(shown?.['Create Table']).replace(`\`${table}\``, '`_new`'), ...swap],
    ]);
    await this.#stage.sql(...statements);
  }

  #oneOf<Item>(items: readonly Item[]): Item {
    return items[(this.#choices.pop() ?? 0) % items.length] as Item;
  }
}
