import type { ProblemResponse } from '@strandline/admin';

export type Commands = ProblemResponse['commands'];

/** By the beginning of a command's arguments: the same step in the console, as a verb and its object. The first match applies. */
const BUTTONS: readonly (readonly [string, string, string])[] = [
  ['retry-all', 'press', '“Retry all”'],
  ['resume', 'press', '“Resume the pipeline” on the overview'],
  ['doctor', 'see', '“Doctor checks” under “Health and owners”'],
  ['status', 'see', 'the overview'],
  ['keys release replay:', 'press', '“Abandon the replay” under “Health and owners”'],
  ['keys release', 'press', '“Release” under “Health and owners”'],
  ['keys list', 'open', '“Health and owners”'],
  ['dead-letters retry', 'press', '“Retry dead letters” on the key’s page'],
  ['dead-letters skip', 'press', '“Skip first dead letter” under “Dead letters”'],
  ['dead-letters list', 'open', '“Dead letters”'],
  ['dead-letters show', 'open', '“Dead letters”'],
  ['bookmark list', 'open', '“Bookmarks and replays”'],
  ['bookmark create', 'press', '“Create bookmark”'],
  ['bookmark delete', 'press', '“Delete” under “Bookmarks and replays”'],
];

/** The page imports no code of the server. A test keeps this and `shellWord` the same as the server's. */
const PROGRAMS = ['strandline', 'npx strandline', 'yarn strandline'];

function shellWord(text: string): string {
  return /^[\w.,:@/+-]+$/.test(text) ? text : `'${text.replaceAll("'", String.raw`'\''`)}'`;
}

/** Names the console's button in place of each of these commands that has one. The others stay, ready to be pasted. */
export function withButtons(advice: string, commands: Commands = []): string {
  let text = advice;
  for (const { args } of commands) {
    const [, verb, button] = BUTTONS.find(([start]) => args.join(' ').startsWith(start)) ?? [];
    if (verb === undefined || button === undefined) continue;
    for (const program of PROGRAMS) {
      const command = `\`${[program, ...args.map(shellWord)].join(' ')}\``;
      text = text
        .replaceAll(`Run ${command}`, `${verb.charAt(0).toUpperCase()}${verb.slice(1)} ${button}`)
        .replaceAll(`run ${command}`, `${verb} ${button}`)
        .replaceAll(command, button);
    }
  }
  return text;
}
