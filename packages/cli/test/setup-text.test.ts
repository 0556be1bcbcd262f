import { Ansis } from 'ansis';
import { expect, test } from 'vitest';
import { reportText } from '../src/setup/text.js';

test('setup says once what holds for several pipelines, but keeps a command for each', () => {
  const names = ['start', 'mail', 'mail.eu'];
  const notes = names.flatMap((name) => [
    'The store is in the schema strandline.',
    `The first start of ${name} delivers every row.`,
    `The pipeline ${name} was reset. Removed: ${name === 'mail' ? 'a slot' : 'nothing'}.`,
    ...(name === 'start'
      ? []
      : [`A start of ${name} would stop. Run \`strandline setup --pipeline ${name}\` again.`]),
  ]);
  expect(reportText({ complete: true, steps: [], notes }, names, new Ansis(0)).trim().split('\n\n')).toEqual([
    'The server needs no changes.',
    'The store is in the schema strandline.',
    'The first start of start, mail and mail.eu delivers every row.',
    'Each of start and mail.eu was reset. Removed: nothing.',
    'The pipeline mail was reset. Removed: a slot.',
    'A start of mail would stop. Run `strandline setup --pipeline mail` again.',
    'A start of mail.eu would stop. Run `strandline setup --pipeline mail.eu` again.',
  ]);
});
