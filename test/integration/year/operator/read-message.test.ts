import { expect, test } from 'vitest';
import type { Fact } from '../team/environment.js';
import { readMessage } from './read-message.js';

const QUESTION = `strandline: SOME_CODE (pipeline orders)
  The database is unknown.
  Has the pipeline's database moved here, or is this a copy?
  - If it was moved, renamed or restored here: bring the SQL store along, the schema strandline, and run \`strandline verify --repair\`.
  - If this is a copy, or was recreated: run \`strandline setup --reset\` as an administrator. This gives up 1,200 events and 3 dead letters.`;

const actionsOf = (message: string, ...facts: Fact[]): string[] | undefined =>
  readMessage(message, new Set(facts))?.actions.map(({ text }) => text);

test('the operator takes the true answer, and its actions in their order', () => {
  expect(actionsOf(QUESTION, 'renamed')).toEqual(['bring the SQL store along', 'strandline verify --repair']);
  expect(readMessage(QUESTION, new Set(['copied']))).toMatchObject({
    actions: [{ text: 'strandline setup --reset' }],
    givesUp: { events: 1203 },
    needsAdministrator: true,
  });
});

test('without a question it takes only the first remedy', () => {
  const message =
    'Run `grant usage on schema a.b to c`. Then run `strandline setup`. To skip it, run `strandline destroy`.';
  expect(actionsOf(message)).toEqual(['grant usage on schema a.b to c', 'strandline setup']);
  expect(actionsOf('Check the connection.')).toBeUndefined();
  expect(actionsOf("set persist gtid_mode = 'OFF_PERMISSIVE';")).toBeUndefined();
});

test.each([
  ['no true answer', QUESTION, ['lost log'], '0 answers are true'],
  ['two true answers', QUESTION, ['moved', 'copied'], '2 answers are true'],
  [
    'a condition that it cannot know',
    'If the pipeline keeps history, run `strandline verify`.',
    [],
    'cannot know',
  ],
  ['--yes on a loss', 'Run `strandline setup --reset --yes`. This gives up 2 events.', [], 'with --yes'],
] as const)('it refuses %s', (_, message, facts, reason) => {
  expect(() => actionsOf(message, ...facts)).toThrow(reason);
});
