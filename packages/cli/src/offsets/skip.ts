import type { SkippedEvent } from '@strandline/pipeline';
import { confirm } from '../confirm.js';
import { written } from '../streams.js';
import { json, printable } from '../text.js';
import type { AtOffset, ChangeOptions } from './at-offset.js';

export interface SkipCommandOptions extends ChangeOptions {
  readonly deadLetter?: true;
}

export async function skip(
  { pipeline, desk, streams }: AtOffset,
  position: string,
  options: SkipCommandOptions,
): Promise<void> {
  const deadLetter = options.deadLetter === true;
  const skipped = await desk.skip(position, {
    deadLetter,
    review: (event) =>
      confirm(`${deadLetter ? 'Dead-letter' : 'Skip'} ${describe(event)}?`, options.yes, streams),
  });
  await written(
    streams.stdout,
    options.json === true
      ? json({ pipeline, ...skipped })
      : `${deadLetter ? 'Dead-lettered' : 'Skipped'} ${describe(skipped)}.\nStart pipeline ${pipeline} again to ` +
          'deliver the remaining events.\n',
  );
}

function describe({ id, position, code }: SkippedEvent): string {
  return printable(`the event ${id} at ${position} (${code})`);
}
