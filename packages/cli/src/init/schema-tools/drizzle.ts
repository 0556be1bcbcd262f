import { sqlText, type Advice, type SchemaTool } from './tool.js';

const CONFIGS = ['ts', 'mts', 'js', 'mjs', 'json'].map((ending) => `drizzle.config.${ending}`);

function postgresModel(schema: string): string {
  const [maker, table] =
    schema === 'public' ? ['pgTable', 'pgTable'] : ['pgSchema', `pgSchema(${JSON.stringify(schema)}).table`];
  return `import { sql } from 'drizzle-orm';
import { bigint, index, json, ${maker}, text, timestamp, uuid } from 'drizzle-orm/pg-core';

export const strandlineOutbox = ${table}('strandline_outbox', {
  id: uuid('id').primaryKey().defaultRandom(),
  seq: bigint('seq', { mode: 'number' }).generatedAlwaysAsIdentity(),
  key: text('key').notNull(),
  type: text('type').notNull(),
  payload: json('payload'),
  headers: json('headers'),
  createdAt: timestamp('created_at', { withTimezone: true }).notNull().default(sql\`clock_timestamp()\`),
}, (table) => [index('strandline_outbox_created_at').on(table.createdAt)]);`;
}

/** @param hasCollations Drizzle 1 compares them, and earlier releases cannot declare them */
function mysqlModel(hasCollations: boolean): string {
  const binary = (set: string): string => (hasCollations ? `.charSet('${set}').collate('${set}_bin')` : '');
  return `import { sql } from 'drizzle-orm';
import { bigint, char, datetime, index, json, mysqlTable, varchar } from 'drizzle-orm/mysql-core';

export const strandlineOutbox = mysqlTable('strandline_outbox', {
  id: char('id', { length: 36 })${binary('ascii')}.primaryKey().default(sql\`(uuid())\`),
  seq: bigint('seq', { mode: 'number' }).notNull().autoincrement().unique('seq'),
  key: varchar('key', { length: 255 })${binary('utf8mb4')}.notNull(),
  type: varchar('type', { length: 255 })${binary('utf8mb4')}.notNull(),
  payload: json('payload'),
  headers: json('headers'),
  createdAt: datetime('created_at', { fsp: 6 }).notNull().default(sql\`(utc_timestamp(6))\`),
}, (table) => [index('created_at').on(table.createdAt)]);`;
}

const ON_MARIADB: Advice = {
  why: 'On MariaDB, drizzle-kit push fails on tables with a JSON column, such as this one. Use drizzle-kit generate and migrate.',
  text: null,
};

/*
 * A list in `tablesFilter` admits each table that any of its patterns admits. Our negated pattern, added to `['shop_*']`, would admit
 * the tables of other projects, and the next push would drop them.
 */
const IN_FILTER: Advice = {
  why: "If the tablesFilter of your Drizzle config lists the tables to manage, add 'strandline_outbox' to it.",
  text: null,
};

export const drizzle: SchemaTool = {
  name: 'Drizzle',
  isUsed: (project) => project.has({ packages: ['drizzle-kit', 'drizzle-orm'], files: CONFIGS }),
  model: ({ flavour, schema }, project) => [
    {
      why: 'drizzle-kit push drops a table that is not in your schema. Add this to it:',
      text:
        flavour === 'postgres'
          ? postgresModel(schema)
          : mysqlModel((project.majorVersionOf('drizzle-orm') ?? 0) >= 1),
    },
    ...(project.textOf(...CONFIGS).includes('tablesFilter') ? [IN_FILTER] : []),
    ...(flavour === 'mariadb' ? [ON_MARIADB] : []),
  ],
  migration: (statements) => ({
    why: 'If you keep migrations, run drizzle-kit generate, and replace the statements for this table in the new file with:',
    text: sqlText(statements),
  }),
  setting({ flavour, schema, exposedTables }) {
    const danger = 'drizzle-kit push would drop the SQL store, with its dead letters';
    if (flavour === 'postgres')
      return [
        {
          why: `From 1.0 on, ${danger}. List your own schemas in drizzle.config.ts:`,
          text: `schemaFilter: [${schema === 'public' ? "'public'" : `'public', ${JSON.stringify(schema)}`}],`,
        },
      ];
    if (exposedTables.length === 0) return [];
    return [
      {
        why: `${danger}. Add this to drizzle.config.ts, unless its tablesFilter lists the tables to manage:`,
        text: "tablesFilter: ['!strandline_!(outbox)'],",
      },
    ];
  },
};
