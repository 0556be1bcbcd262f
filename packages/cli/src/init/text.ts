import { pasteable, strandline } from '@strandline/core';
import { hasPassword, PASSWORD } from '@strandline/source-kit/setup';
import type { Ansis } from 'ansis';
import { examinationText, summaryText } from '../inspect/examination-text.js';
import { amount, printable, printableLines, table } from '../output/text.js';
import { DEFAULT_ENV_FILE } from './options.js';
import type { Preview } from './preview.js';
import { failuresOf, isOutstanding, type InitReport, type ReportedStep } from './report.js';

const NAMES = { postgres: 'Postgres', mysql: 'MySQL', mariadb: 'MariaDB' } as const;
const WIDTH = 100;
const NOT_FINISHED = 'The setup is not finished';

/** Describes the server, the outbox and the role of each column. */
export function foundText(
  { server, outbox, preview, others, notes, history, prune, onGap }: InitReport,
  colors: Ansis,
): string {
  const score = outbox.score === null ? 'to be created' : `score ${String(outbox.score)} of 100`;
  const rows = outbox.rows === null || outbox.rows === 0 ? '' : `, about ${amount(outbox.rows, 'row')}`;
  const inserted = outbox.writes?.inserted ?? 0;
  const writes = inserted === 0 ? '' : `, ${amount(inserted, 'insert')} counted`;
  const framework = outbox.framework === null ? '' : `${outbox.framework}, `;
  const { several } = outbox;
  const name =
    several === null
      ? outbox.table
      : `${several.patterns.join(', ')}: ${amount(several.matches, 'table')}, mapped like ${outbox.table}`;
  const title = `${colors.bold('Outbox')}  ${printable(name)} (${framework}${score}${rows}${writes})\n`;
  const columns = table([
    ['  id', outbox.id, ''],
    ['  key', outbox.key.join(' + '), outbox.keyWhy],
    ...outbox.alternatives.map(({ columns, why }) => ['', `or ${columns.join(' + ')}`, why]),
    ...(outbox.type === null ? [] : [['  type', outbox.type, '']]),
    ...(outbox.payload === null ? [] : [['  payload', outbox.payload, '']]),
    ...(outbox.headers === null ? [] : [['  headers', outbox.headers, '']]),
  ]);
  return [
    `${NAMES[server.flavour]} ${printable(server.version)} at ${printable(server.target)}, as ${printable(server.user)}\n`,
    ...notes.map((note) => `${colors.yellow('note')}  ${printable(note)}\n`),
    '\n',
    title,
    columns,
    ...(outbox.unneeded.length === 0
      ? []
      : [
          `  Not used: ${printable(outbox.unneeded.join(', '))}. Strandline reads the log and never updates rows.\n`,
        ]),
    ...(others.length === 0
      ? []
      : [
          `  Other candidates: ${printable(others.map(({ table: name, score: of }) => `${name} (${String(of)})`).join(', '))}. Choose one with --table.\n`,
        ]),
    ...(preview === null ? [] : [previewText(preview, colors)]),
    historyText(history, colors),
    `\n${colors.bold('Pruning')}  ${pruneText(prune)}\n`,
    `\n${colors.bold('After a gap')}  ${onGap.action}\n`,
    ...onGap.explanation.map((line) => `  ${printable(line)}\n`),
  ].join('');
}

const TYPES_SHOWN = 8;
const LONGEST_VALUE = 60;

function previewText({ rows, distinctKeys, types, events, warnings }: Preview, colors: Ansis): string {
  const shown = (value: string | null): string =>
    printable(
      value !== null && value.length > LONGEST_VALUE
        ? `${value.slice(0, LONGEST_VALUE)}…`
        : (value ?? '(none)'),
    );
  const notes = warnings.map((warning) => `  ${colors.yellow('note')}  ${printable(warning)}\n`).join('');
  if (rows === 0) return notes;
  const counts = `${amount(rows, 'sample row')}, ${amount(distinctKeys, 'key')}, ${amount(types.length, 'type')}`;
  const lines = events.map(({ id, key, type }) => [`  ${shown(id)}`, shown(key), shown(type)]);
  const others = types.filter((type) => !events.some((event) => event.type === type));
  const more =
    others.length === 0
      ? ''
      : `  Other types: ${others.slice(0, TYPES_SHOWN).map(shown).join(', ')}${others.length > TYPES_SHOWN ? ', …' : ''}\n`;
  return `\n${colors.bold('Preview')}  ${counts}\n${table([['  id', 'key', 'type'], ...lines])}${more}${notes}`;
}

function historyText({ payloads }: { readonly payloads: boolean }, colors: Ansis): string {
  return `
${colors.bold('History')}  on, for replay and verify. It keeps each event for 7 days on this server.
  It costs about 25 to 75 bytes an event (0.6 GB at a million events a day) and one bulk insert before each offset commit.
  ${payloads ? 'Payloads are kept too, and add their size, because a replay may not find the rows in the table.' : 'Replays read the outbox rows: if those are deleted sooner, set history.payloads in the config.'}
`;
}

function pruneText(prune: InitReport['prune']): string {
  return prune === null
    ? 'off: the pipeline deletes no outbox rows. --prune turns it on.'
    : `on: rows are deleted once they are delivered and ${printable(prune.createdAt)} is older than ${prune.keep}.`;
}

/** Lists the setup steps, each with its reason and the role that must run it. */
export function stepsText(steps: readonly ReportedStep[], colors: Ansis): string {
  const here = steps.filter(({ by }) => by === null);
  const elsewhere = steps.filter(({ by }) => by !== null);
  const isDone = here.length > 0 && here.every(({ done }) => done);
  if (steps.length === 0) return `\nThe server needs no changes.\n`;
  return [
    ...(here.length === 0
      ? []
      : [
          `\n${colors.bold(isDone ? 'Statements that were run' : 'Statements to run (--apply runs them)')}\n`,
          ...here.map((step, index) => stepText(step, here[index - 1], colors)),
        ]),
    ...(elsewhere.length === 0
      ? []
      : [
          `\n${colors.bold('Manual steps')}\n`,
          ...elsewhere.map((step, index) => stepText(step, elsewhere[index - 1], colors)),
        ]),
  ].join('');
}

function stepText(
  { text, why, by }: ReportedStep,
  previous: ReportedStep | undefined,
  colors: Ansis,
): string {
  const comment = by === null ? why : `${why} Requires ${by}.`;
  return [
    ...(why === previous?.why && by === previous.by ? [] : wrapped(printable(comment))).map((line) =>
      colors.dim(`  -- ${line}\n`),
    ),
    ...printableLines(text).map((line) => `  ${line}\n`),
  ].join('');
}

const RESULTS: Readonly<Record<InitReport['config']['result'], string>> = {
  written: 'was written.',
  overwritten: 'was overwritten.',
  same: 'is up to date.',
  'dry run': 'would contain:',
};

function envResultText(result: InitReport['config']['result']): string {
  if (result === 'overwritten') return 'was updated. The lines that were replaced remain in it as comments.';
  return result === 'same'
    ? RESULTS.same
    : 'holds the secrets. It has mode 0600 and is listed in .gitignore.';
}

/** @param offsets their directory, if .gitignore lists it */
export function filesText({ config, envFile }: InitReport, offsets: string | null, colors: Ansis): string {
  const dry = config.result === 'dry run' ? `\n${config.text}` : '';
  const setup = pasteable(strandline('setup'), undefined).remedy;
  const later = config.result === 'same' ? ` Once you have edited it, use ${setup} instead of init.` : '';
  const env =
    envFile === null ? '' : `${colors.bold(printable(envFile.file))} ${envResultText(envFile.result)}\n`;
  const ignored =
    offsets === null
      ? ''
      : `${colors.bold(printable(offsets))} is for the offsets, and is listed in .gitignore.\n`;
  return `\n${colors.bold(printable(config.file))} ${RESULTS[config.result]}${printable(later)}\n${dry}${env}${ignored}`;
}

/**
 * Says where the password comes from, if a statement that needs one has not run.
 *
 * @param isGenerated this run has a password for the role, which a dry run does not save
 * @param envName the env file of this run
 */
export function passwordText(
  { steps, envFile, config }: InitReport,
  isGenerated: boolean,
  envName: string | null,
  variable: string,
): string {
  const waiting = steps.filter((step) => !step.done && hasPassword(step));
  if (waiting.length === 0) return '';
  if (isGenerated && envFile !== null)
    return `Replace ${PASSWORD} with the password in ${variable} of ${printable(envFile.file)}.\n`;
  const choose = `${PASSWORD} with a password of your choice, in the statement and in ${variable}.\n`;
  if (!isGenerated && waiting.every(({ by }) => by !== null)) return `Replace ${choose}`;
  const generated = `--apply generates ${PASSWORD} and saves it in ${printable(envName ?? DEFAULT_ENV_FILE)}.\n`;
  return config.result === 'dry run'
    ? generated
    : `${generated}To run the statements yourself, replace ${choose}`;
}

/** @param starts sentences that say where the first start will begin */
export function outcomeText(report: InitReport, starts: readonly string[], colors: Ansis): string {
  const start = starts
    .map((sentence) => `\n${colors.bold('First start')}  ${printable(sentence)}\n`)
    .join('');
  return checksText(report, colors) + start + applicationText(report, colors) + nextText(report, colors);
}

/** Lists the checks that did not pass. */
function checksText({ checks }: InitReport, colors: Ansis): string {
  if (checks === null) return '';
  const { role, skipped, findings } = checks;
  if (skipped !== null) return `\n${colors.bold('Checks')}  not run, because ${printable(skipped)}\n`;
  const examination = { pipeline: `Checks as ${role}`, findings };
  const text = examinationText([examination], colors);
  return `\n${text || `${colors.bold(printable(examination.pipeline))}\n`}  ${summaryText([examination])}`;
}

/** The code is not indented, so that it can be pasted into a Python file. */
function applicationText({ application }: InitReport, colors: Ansis): string {
  return application
    .map(({ tool, why, text }, at) => {
      const title = tool === application[at - 1]?.tool ? '' : `\n${colors.bold(tool ?? 'Your application')}`;
      const code = text === null ? '' : `\n${printableLines(text).join('\n')}\n`;
      return `${title}\n  ${printable(why)}\n${code}`;
    })
    .join('');
}

function nextText(report: InitReport, colors: Ansis): string {
  const commands = report.next.map((line) => `  ${printable(line)}\n`).join('');
  const [state, next] = [stateText(report), `\n${colors.bold('Next')}\n${commands}`];
  // The exit code can be 0 then, so the last line must say it.
  return state.startsWith(NOT_FINISHED) ? `${next}\n${state}\n` : `\n${state}\n${next}`;
}

function stateText({ complete, config, steps, checks }: InitReport): string {
  if (complete) return 'The setup is finished.';
  if (config.result === 'dry run') return 'Nothing was written or run.';
  const outstanding = steps.filter(isOutstanding);
  if (outstanding.some(({ by }) => by === null)) return `${NOT_FINISHED}: the statements have not been run.`;
  if (outstanding.length > 0) return `${NOT_FINISHED}: complete the manual steps first.`;
  if (failuresOf(checks).length > 0) return `${NOT_FINISHED}: correct the failures above first.`;
  return 'The setup has not been fully checked yet.';
}

function wrapped(text: string): string[] {
  const lines = [''];
  for (const word of text.split(' ')) {
    const line = lines.at(-1) ?? '';
    if (line !== '' && line.length + word.length >= WIDTH) lines.push(word);
    else lines[lines.length - 1] = line === '' ? word : `${line} ${word}`;
  }
  return lines;
}
