import { createsOutbox, type Script, type Step } from '@strandline/source-kit/setup';
import type { Ansis } from 'ansis';
import { stepsText } from '../init/text.js';
import { printable } from '../output/text.js';
import type { SetupReport } from './report.js';

export function reportText(
  { steps, notes }: SetupReport,
  pipelines: readonly string[],
  colors: Ansis,
): string {
  const paragraphs = merged(notes, pipelines).map((note) => `\n${printable(note)}\n`);
  return stepsText(steps, colors) + paragraphs.join('');
}

/**
 * Joins the notes that differ only in the pipeline that they are about: "the first start of view and mail delivers every row".
 * Notes with a command for their pipeline differ in that too, and so stay apart.
 */
function merged(notes: readonly string[], pipelines: readonly string[]): string[] {
  const names = pipelines.map((name) => RegExp.escape(name)).join('|');
  const subject = new RegExp(`(?:^The pipeline |(?<= of | for ))(${names})(?=[.,]? )`);
  const alike = Map.groupBy(new Set(notes), (note) => note.replace(subject, '\0'));
  return [...alike].flatMap(([pattern, same]) => {
    if (same.length === 1) return same;
    const list = new Intl.ListFormat('en-GB').format(same.map((note) => subject.exec(note)?.[1] ?? ''));
    return pattern.replace('\0', (_, at) => (at === 0 ? `Each of ${list}` : list));
  });
}

/** SQL, with everything else in comments. */
export function scriptText(
  { anywhere, here }: Script,
  notes: readonly string[],
  pipelines: readonly string[],
): string {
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
    ...merged(notes, pipelines).map(comment),
  ].join('');
}
