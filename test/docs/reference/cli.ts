import { addCommands, createProgram } from '@strandline/cli/main';
import type { Command } from 'commander';
import { LOG_TARGET_HELP } from '../../../packages/cli/src/command-kit/log-target.js';
import { page } from './markdown.js';

const SHARED_OPTIONS = ['--config', '--pipeline', '--verbose'];

const INTRODUCTION = `
Most users need six commands: [\`init\`](#strandline-init) once, [\`setup\`](#strandline-setup) for each further database,
[\`run\`](#strandline-run), [\`status\`](#strandline-status) when events do not arrive, [\`dead-letters\`](#strandline-dead-letters) for a
stuck key, and [\`rebuild\`](#strandline-rebuild) after a bug. [The full list](#strandline) is grouped by task.

Every command takes \`-h, --help\` and \`--dotenv <file>\`. Commands marked _Loads the config_ also take:

- \`-c, --config <file>\`: the config file. The default is the same as for [\`run\`](#strandline-run).
- \`-p, --pipeline <name>\`: the pipeline to use, if the config defines several.
- \`--verbose\`: print stack traces with errors.

Without \`--pipeline\`, the commands that only read cover all pipelines. So do \`run\`, \`setup\`, \`prune\`, \`retry-all\`, \`bookmark create\` and,
if the pipelines share their keys, \`erase\`. A dry run covers the same pipelines as its command. If a command reports on several in turn, one that
fails does not stop the others, and the exit code is the worst of them. Its JSON is then \`{ "pipelines": [] }\`, with each pipeline's usual
result or its \`error.code\`. JSON lines get the field \`pipeline\`.

Results go to stdout. Errors, prompts and logs go to stderr. Without a terminal, a command that needs confirmation fails unless you
pass \`--yes\`. Scripts should rely on exit codes, error codes and \`--json\`, because the wording of messages can change.

A command that cannot write its whole result, as on a full disk, exits with 1 and \`CLI_OUTPUT\`. A reader that closes the pipe, as
\`head\` does, is no failure: \`dead-letters export\` and the commands that repeat stop there, and the others finish with their usual exit
code. A failure of stderr never stops a command.

## Points in the log

\`\`\`text
${LOG_TARGET_HELP.trim()}
\`\`\`
`;

function* sections(command: Command, path: string): Generator<string> {
  const loadsConfig =
    command.name() !== 'run' &&
    SHARED_OPTIONS.every((flag) => command.options.some(({ long }) => long === flag));
  let help = '';
  command
    .configureOutput({
      writeOut: (text) => (help += text),
      getOutHelpWidth: () => 120,
      getOutHasColors: () => false,
    })
    .configureHelp({
      visibleOptions: ({ options }) =>
        options.filter(({ hidden, long = '' }) => !hidden && !(loadsConfig && SHARED_OPTIONS.includes(long))),
    })
    .outputHelp();
  const notes = [
    ...(loadsConfig ? ['_Loads the config._'] : []),
    ...(help.includes(LOG_TARGET_HELP) ? ['See [points in the log](#points-in-the-log).'] : []),
  ];
  yield [
    `${path.split(' ').length > 2 ? '###' : '##'} ${path}\n`,
    ...(notes.length === 0 ? [] : [`${notes.join(' ')}\n`]),
    `\`\`\`text\n${help.replace(LOG_TARGET_HELP, '').trim()}\n\`\`\`\n`,
  ].join('\n');
  for (const child of command.commands) yield* sections(child, `${path} ${child.name()}`);
}

export async function cliPage(): Promise<string> {
  const program = createProgram(process, () => undefined);
  await addCommands(program, process);
  return page('Command line', INTRODUCTION, ...sections(program, program.name()));
}
