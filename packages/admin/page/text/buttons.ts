/** The commands that the server's advice names, and the same steps in the console. The first match applies. */
const BUTTONS: readonly (readonly [RegExp, string])[] = [
  [/run strandline retry-all/gi, 'press “Retry all”'],
  [/run strandline resume/gi, 'press “Resume the pipeline” on the overview'],
  [/run strandline doctor/gi, 'see “Doctor checks” under “Health and owners”'],
  [/see strandline keys list, then strandline keys release/gi, 'press “Release” under “Health and owners”'],
  [/with:? strandline keys release replay:\S+/g, 'with “Abandon the replay” under “Health and owners”'],
  [/with strandline keys release/g, 'with “Release” under “Health and owners”'],
  [/strandline keys list/g, '“Health and owners”'],
  [
    /use strandline dead-letters retry, skip or discard/gi,
    'retry, skip or discard them under “Dead letters”',
  ],
  [/run strandline dead-letters retry/gi, 'press “Retry dead letters” on the key’s page'],
  [/run strandline dead-letters skip/gi, 'press “Skip first dead letter” under “Dead letters”'],
  [/strandline dead-letters skip/g, '“Skip first dead letter” under “Dead letters”'],
  [/(run )?strandline dead-letters (list|show)( --[\w-]+ \w+)*/gi, 'open “Dead letters”'],
  [/with:? strandline bookmark list/g, 'under “Bookmarks and replays”'],
  [/strandline bookmark create <name>/g, '“Create bookmark”'],
  [/strandline bookmark delete <name>/g, '“Delete” under “Bookmarks and replays”'],
  [/strandline status/g, 'the overview'],
];

/** Names the console's button in place of each command that has one. */
export function withButtons(advice: string): string {
  return BUTTONS.reduce(
    (text, [command, button]) =>
      text.replace(command, (found) =>
        /^[A-Z]/.test(found) ? button.charAt(0).toUpperCase() + button.slice(1) : button,
      ),
    advice,
  );
}
