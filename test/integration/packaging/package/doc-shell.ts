import { readPage, type CodeBlock } from '../../../docs/pages.js';
import type { StrandlineCommand } from '../../shared/strandline-command.js';
import type { Project } from './project.js';

/** Lines whose effect a terminal keeps for later commands. */
const CHANGES_SHELL = /^(export|unset|source|cd) /;

/** The code blocks of a page, or of its section under `heading`. */
export function blocksOf(file: string, heading?: string): CodeBlock[] {
  const { text, blocks } = readPage(file);
  if (heading === undefined) return [...blocks];
  const lines = text.split('\n');
  const first = lines.indexOf(`## ${heading}`);
  if (first < 0) throw new Error(`${file} has no section "${heading}".`);
  const next = lines.findIndex((line, at) => at > first && line.startsWith('## '));
  return blocks.filter(({ line }) => line > first && (next < 0 || line < next));
}

/** The commands of the shell blocks, without comments. */
export function commandsOf(blocks: readonly CodeBlock[]): string[] {
  return blocks
    .filter(({ language }) => language === 'sh' || language === 'bash')
    .flatMap(({ text }) => text.replaceAll('\\\n', '').split('\n'))
    .map((line) => line.replace(/(^|\s)#.*/, '').trim())
    .filter((line) => line !== '');
}

/** A reader's terminal, in which commands from the docs are typed one after the other. */
export class DocShell {
  readonly #project: Project;
  readonly #earlier: string[];

  constructor(project: Project, folder: string) {
    this.#project = project;
    this.#earlier = [`mkdir -p ${folder}`, `cd ${folder}`];
  }

  start(command: string): StrandlineCommand {
    return this.#project.start('bash', ['-ec', [...this.#earlier, command].join('\n')]);
  }

  /** Throws with the command's output if it ends with another exit code. */
  async run(command: string, exitCode = 0): Promise<StrandlineCommand> {
    const started = this.start(command);
    const code = await started.exitCode();
    if (code !== exitCode)
      throw new Error(`${command} exited with ${String(code)}:\n${started.stdout}${started.stderr}`);
    if (CHANGES_SHELL.test(command)) this.#earlier.push(command);
    return started;
  }
}
