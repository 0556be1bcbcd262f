import { SetupError } from '@strandline/source-kit/setup';
import { CliError } from '../errors.js';
import { printable } from '../output/text.js';
import { shellText } from './env-text.js';
import { givenField } from './given-field.js';
import { fieldLabel } from './guess/field.js';
import type { Candidate } from './guess/guess.js';
import { keyHint, keyLabel, type KeyChoice } from './guess/key.js';
import { tableText } from './table-text.js';
import type { Asker } from './asker.js';

export interface DecidedKey extends KeyChoice {
  readonly alternatives: readonly KeyChoice[];
}

/** @param isConfirmed the table is certainly the outbox; otherwise the question about the key also confirms the table */
export async function decideKey(
  candidate: Candidate,
  given: readonly string[] | undefined,
  asker: Asker | null,
  isConfirmed: boolean,
): Promise<DecidedKey> {
  const { key } = candidate;
  if (given !== undefined) return givenKey(candidate, given);
  if (asker === null) {
    if (key?.isSure === true && isConfirmed) return key;
    throw unsureKey(candidate, isConfirmed);
  }
  const choices = choicesOf(candidate);
  const answer = await asker.choose<KeyChoice | null>(
    'Which field is the key? Events with the same key stay in order.',
    [
      ...choices.map((choice) => ({ value: choice, label: keyLabel(choice.columns), hint: keyHint(choice) })),
      { value: null, label: 'another field', hint: 'columns or JSON paths' },
    ],
  );
  if (answer !== null) return { ...answer, alternatives: choices.filter((choice) => choice !== answer) };
  const text = await asker.text(
    `Columns or JSON paths, such as ${examplePath(candidate)}, separated by commas`,
    {
      check: (names) => problemOf(candidate, namesIn(names)),
    },
  );
  return givenKey(candidate, namesIn(text));
}

function choicesOf({ key }: Candidate): readonly KeyChoice[] {
  return key === null ? [] : [key, ...key.alternatives];
}

function givenKey(candidate: Candidate, texts: readonly string[]): DecidedKey {
  const columns = texts.map((text) => givenField(candidate.table, text, 'key'));
  const known = choicesOf(candidate).find((choice) => keyLabel(choice.columns) === keyLabel(columns));
  return {
    columns,
    why: known?.why ?? `orders the events with the same ${keyLabel(columns)}`,
    alternatives: [],
  };
}

function problemOf(candidate: Candidate, texts: readonly string[]): string | null {
  if (texts.length === 0) return 'Enter at least one field.';
  try {
    givenKey(candidate, texts);
    return null;
  } catch (error) {
    if (error instanceof SetupError) return error.message;
    throw error;
  }
}

function namesIn(text: string): string[] {
  return text
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
}

function examplePath({ payload }: Candidate): string {
  return `${payload === null ? 'payload' : fieldLabel(payload.field)}.orderId`;
}

function unsureKey(candidate: Candidate, isConfirmed: boolean): Error {
  const { table } = candidate;
  const choices = choicesOf(candidate).map((choice) => ({
    flags: choice.columns.map((field) => `--key ${shellText(fieldLabel(field))}`).join(' '),
    why: keyHint(choice),
  }));
  const width = Math.max(0, ...choices.map(({ flags }) => flags.length));
  const columns = table.columns.map(({ name }) => name).join(', ');
  const usage = `--key takes a column (${columns}) or a JSON path such as ${examplePath(candidate)}.`;
  return new CliError(
    'CLI_INIT_MISSING',
    `Cannot tell which field of ${tableText(table)} is the key. Events with the same key are handled in order.`,
    [
      ...(choices.length === 0
        ? ['Run init again and name the key.']
        : ['Run init again with one of these:']),
      ...choices.map(({ flags, why }) => `  ${flags.padEnd(width)}  ${why}`),
      usage,
      ...(isConfirmed ? [] : ['If this table is not your outbox, use --table or --create-table.']),
    ]
      .map(printable)
      .join('\n'),
  );
}
