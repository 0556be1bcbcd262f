import { advise, pasteable, strandline, type Remedy } from '@strandline/core';
import { deadLettersCommand, releaseCommand } from '../support/key-commands.js';
import type { KeyActions } from './key-wait.js';

/** The commands that the advice for a key of this pipeline names, ready to be pasted. See `ActionsFor`. */
export function commandsFor(
  pipeline: string | undefined,
): (key: string, hold: string) => Record<keyof KeyActions, Remedy> {
  const run = (command: Remedy): Remedy => pasteable(advise`run ${command}`, pipeline);
  const ofAllKeys = {
    retry: run(strandline('retry-all')),
    resume: run(strandline('resume')),
    start: run(strandline('run')),
  };
  return (key, hold) => ({
    ...ofAllKeys,
    retryStored: run(deadLettersCommand('retry', key)),
    skipStored: run(deadLettersCommand('skip', key)),
    release: run(releaseCommand(key)),
    abandon: run(releaseCommand(hold)),
  });
}
