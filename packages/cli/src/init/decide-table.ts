import {
  OUTBOX_TABLE,
  SetupError,
  tableMatcher,
  type Mapping,
  type TableName,
  type Choice,
  type Survey,
  type TableFacts,
} from '@strandline/source-kit/setup';
import { CliError } from '../errors.js';
import { printable } from '../output/text.js';
import { shellText } from './env-text.js';
import { outboxesAmong, surest, type Candidate } from './guess/guess.js';
import { keyLabel } from './guess/key.js';
import type { InitOptions } from './options.js';
import { tableText } from './table-text.js';
import type { Asker } from './asker.js';

/** The mapping of the `strandline` preset. */
export const OUTBOX_MAPPING: Mapping = Object.freeze({
  id: 'id',
  key: ['key'],
  type: 'type',
  payload: 'payload',
  headers: 'headers',
});

function outboxTableIn(schema: string): TableName {
  return { schema, name: OUTBOX_TABLE };
}

/** An existing table, or the name of one to create. */
type ChosenTable =
  | { readonly create: TableName; readonly table: null }
  | { readonly create: null; readonly table: TableFacts; readonly several?: Choice['several'] };

const SHOWN = 5;

/** Throws `SETUP_TABLE` if a named table does not exist, and `CLI_INIT_MISSING` if it would have to ask and cannot. */
export async function decideTable(
  survey: Survey,
  options: Pick<InitOptions, 'table' | 'createTable'>,
  asker: Asker | null,
): Promise<ChosenTable> {
  if (options.createTable === true) return { create: outboxTableIn(survey.schema), table: null };
  if (options.table !== undefined) return named(survey, options.table);
  const candidates = outboxesAmong(survey.tables);
  if (asker !== null) return ask(survey, candidates, asker);
  const sure = surest(candidates);
  if (sure !== null) return { create: null, table: sure.table };
  if (candidates.length === 0) {
    throw new CliError(
      'CLI_INIT_MISSING',
      `None of the ${String(survey.tableCount)} tables of ${survey.database} looks like an outbox.`,
      'Name the table with --table, or create one with --create-table.',
    );
  }
  throw new CliError(
    'CLI_INIT_MISSING',
    'Several tables could be the outbox.',
    [
      'Run init again with one of these flags:',
      ...candidates
        .slice(0, SHOWN)
        .map((one) => `  --table ${shellText(tableText(one.table))}  (${hintOf(one)})`),
      "To read several tables, repeat --table or give a pattern such as 'tenant_*.outbox'.",
    ]
      .map(printable)
      .join('\n'),
  );
}

function named(survey: Survey, texts: readonly string[]): ChosenTable {
  const matched = texts.map((text) => {
    const tables = [...survey.tables, ...survey.matches].filter(tableMatcher(text, survey.schema));
    const [first] = tables;
    if (first === undefined) throw noSuchTable(survey, text);
    const pattern = tableText({ schema: survey.schema, pattern: text });
    return { tables, pattern: text.includes('*') ? pattern : tableText(first) };
  });
  const matches = new Map(
    matched.flatMap(({ tables }) => tables.map((one) => [tableText(one), one] as const)),
  );
  // The largest table has the best sample.
  const [table] = survey.tables
    .filter((one) => matches.has(tableText(one)))
    .toSorted((a, b) => (b.rows ?? 0) - (a.rows ?? 0));
  if (table === undefined) throw noSuchTable(survey, texts.join(', '));
  const patterns = [...new Set(matched.map(({ pattern }) => pattern))];
  if (patterns.length === 1 && patterns[0] === tableText(table)) return { create: null, table };
  const names = [...matches.values()].map(({ schema, name }) => ({ schema, name }));
  return { create: null, table, several: { patterns, matches: names } };
}

function noSuchTable(survey: Survey, text: string): Error {
  const alike = outboxesAmong(survey.tables)
    .slice(0, SHOWN)
    .map(({ table }) => tableText(table));
  return new SetupError(
    'SETUP_TABLE',
    `No table matches ${JSON.stringify(text)}, or this user cannot see it.`,
    `Correct --table; names are case-sensitive.${alike.length === 0 ? '' : ` Likely outboxes: ${alike.map(printable).join(', ')}.`}`,
  );
}

async function ask(survey: Survey, candidates: readonly Candidate[], asker: Asker): Promise<ChosenTable> {
  const answer = await asker.choose<Candidate | 'another' | 'create'>('Which table is the outbox?', [
    ...candidates
      .slice(0, SHOWN)
      .map((one) => ({ value: one, label: tableText(one.table), hint: hintOf(one) })),
    { value: 'another', label: 'another table', hint: 'enter its name' },
    { value: 'create', label: 'create a new one', hint: 'strandline_outbox' },
  ]);
  if (answer === 'create') return { create: outboxTableIn(survey.schema), table: null };
  if (answer !== 'another') return { create: null, table: answer.table };
  const text = await asker.text('Table name, or schema.table', {
    check: (name) =>
      !name.includes('*') && survey.tables.some(tableMatcher(name, survey.schema))
        ? null
        : 'Not among the inspected tables. Names are case-sensitive; --table takes any table or pattern.',
  });
  return named(survey, [text]);
}

function hintOf({ table, score, key }: Candidate): string {
  const rows = table.rows === null ? '' : `, about ${String(table.rows)} rows`;
  return `score ${String(score)} of 100${rows}${key === null ? '' : `, key ${keyLabel(key.columns)}`}`;
}
