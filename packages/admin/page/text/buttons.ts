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

/** By flag of `rebuild`: the same choice in its form. A flag's value follows. */
const REBUILD_FIELDS: Readonly<Record<string, string>> = {
  '--key': 'the key',
  '--keys-changed-since': 'the keys changed since',
  '--handler': 'the handler',
  '--as': 'the name',
  '--restart': '“start over”',
  '--allow-incomplete': '“clear it”',
  '--config': '',
  '--dotenv': '',
  '--pipeline': '',
};

/** The form in place of a `rebuild`, unless the command has more than the form can take, such as several keys. */
function rebuildForm([command, ...args]: readonly string[]): readonly [string, string, string] | undefined {
  const options = args.flatMap((flag, index) => {
    const value = args[index + 1]?.startsWith('--') === false ? [args[index + 1]] : [];
    return flag.startsWith('--') ? [{ flag, text: [REBUILD_FIELDS[flag], ...value].join(' ') }] : [];
  });
  const flags = new Set(options.map(({ flag }) => flag));
  if (command !== 'rebuild' || flags.size < options.length) return undefined;
  if (![...flags].every((flag) => flag in REBUILD_FIELDS)) return undefined;
  const choices = options.filter(({ flag }) => REBUILD_FIELDS[flag] !== '').map(({ text }) => text);
  const all = flags.has('--key') || flags.has('--keys-changed-since') ? [] : ['all keys'];
  const form = '“Rebuild a projection” under “Bookmarks and replays”';
  return [command, 'use', `${form} with ${[...all, ...choices].join(' and ')}`];
}

/** Names the console's button in place of each of these commands that has one. The others stay, ready to be pasted. */
export function withButtons(advice: string, commands: Commands = []): string {
  let text = advice;
  for (const { args } of commands) {
    const [, verb, button] =
      BUTTONS.find(([start]) => args.join(' ').startsWith(start)) ?? rebuildForm(args) ?? [];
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
