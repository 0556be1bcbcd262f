import { createsOutbox, type Script, type Step } from '@strandline/source-kit/setup';
import type { Ansis } from 'ansis';
import { stepsText } from '../init/text.js';
import { printable } from '../output/text.js';
import type { SetupReport } from './report.js';

export function reportText({ steps, notes }: SetupReport, colors: Ansis): string {
  return `${stepsText(steps, colors)}${notes.map((note) => `\n${printable(note)}\n`).join('')}`;
}

/** SQL, with everything else in comments. */
export function scriptText({ anywhere, here }: Script, notes: readonly string[]): string {
  const comment = (text: string): string => `-- ${printable(text)}\n`;
  const lines = (steps: readonly Step[]): string =>
    steps.map(({ text, why }, at) => `${why === steps[at - 1]?.why ? '' : comment(why)}${text}\n`).join('');
  return [
    comment('Part 1: the same in every environment. The role must exist, and be allowed to replicate.'),
    anywhere.some(createsOutbox)
      ? comment(
          'Run it as the user of your migrations, which must be able to alter the outbox. If the application logs in as another, grant that one select and insert on it.',
        )
      : '',
    lines(anywhere),
    '\n',
    comment(
      "Part 2: for this environment only, because these statements name its database or the application's user.",
    ),
    lines(here),
    '\n',
    comment(
      'Afterwards, and before the application writes events, run strandline setup, which then needs no administrator.',
    ),
    comment('Without it, a first start skips the rows that are in the outbox by then.'),
    ...notes.map(comment),
  ].join('');
}
