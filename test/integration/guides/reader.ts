/**
 * Follows the example of a guide as pasted, on a new Postgres. CONTRIBUTING.md says how each kind of block is read.
 */
import { freePort, startPostgres } from '@strandline/servers';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import pg from 'pg';
import { readPage, root, type CodeBlock } from '../../docs/pages.js';
import { blocksOf, DocShell } from '../packaging/package/doc-shell.js';
import { Project } from '../packaging/package/project.js';
import type { StrandlineCommand } from '../shared/strandline-command.js';
import { applyChanges } from '../../docs/shown-changes.js';
import { missingLine } from '../../docs/shown-output.js';

const FILE_NAME = /^(?:\/\/|#) ([\w./-]+\.\w+)\n/;
const RUN = /\bstrandline run\b/;
/** Steps that change nothing, which a reader repeats until the pipeline has got that far. */
const LOOKS = /^select\b|\bstrandline (?:status|health|history|[\w-]+ (?:list|show))\b|^curl (?!.* -[Xd])/i;
const PATIENCE_MS = 90_000;

export interface ReaderOptions {
  /** Whether steps 1 and 2 of First steps come first. Default true. */
  readonly afterFirstSteps?: boolean;
  /** Pages whose examples this one continues. */
  readonly after?: readonly string[];
  /** Addresses in the guide, and those of the test's servers. */
  readonly replace?: Readonly<Record<string, string>>;
  /** The project's `node_modules`, which stands for the guide's `npm install`. Default: that of the checkout. */
  readonly modules?: string;
  /** Exported before the first step. They stand for the guide's `pip install` and global installs. */
  readonly variables?: Readonly<Record<string, string>>;
  /** Gets each step and its output. */
  readonly trace?: (text: string) => void;
}

/** The blocks under a page's heading "Example", or "Example: …". */
export function exampleOf(file: string): CodeBlock[] {
  return blocksOf(file, /^## (Example\b.*)/m.exec(readPage(file).text)?.[1] ?? 'Example');
}

/** Throws if a step fails, or if the guide shows output that does not come. Returns the number of outputs that it has compared. */
export async function followExample(file: string, options: ReaderOptions = {}): Promise<number> {
  // A setting of its own selects a private server, on which the names in the docs are free.
  await using server = await startPostgres({ settings: { max_replication_slots: '10' } });
  const url = await server.createDatabase('shop');
  await using project = new Project();
  symlinkSync(options.modules ?? path.join(root, 'node_modules'), project.file('node_modules'));
  const replace = Object.entries({
    '3000': String(await freePort()),
    '9464': String(await freePort()),
    'postgres://postgres:secret@localhost:5432': url.replace(/\/shop$/, ''),
    ...options.replace,
  });
  const reader = new Reader(project, url, options.trace);
  for (const [name, value] of Object.entries(options.variables ?? {}))
    await reader.follow('sh', `export ${name}="${value}"`);
  const example = [...(options.after ?? []), file].flatMap(exampleOf);
  for (const block of [...(options.afterFirstSteps === false ? [] : firstSteps()), ...example]) {
    const text = replace.reduce(
      (before, [given, real]) => before.replaceAll(new RegExp(`\\b${given}\\b`, 'g'), () => real),
      block.text,
    );
    await reader.follow(block.language, text);
  }
  return example.filter(({ language }) => language === 'text').length;
}

/** The table, the variable and `init --apply`. `packaging/package-install` follows the whole page. */
function firstSteps(): CodeBlock[] {
  const blocks = blocksOf('docs/first-steps.md').filter(({ language }) => language !== 'text');
  return blocks
    .slice(0, blocks.findIndex(({ text }) => text.includes('init --apply')) + 1)
    .map((block) => ({ ...block, text: block.text.replace(/.*--dry-run/, '') }));
}

class Reader {
  readonly #project: Project;
  readonly #shell: DocShell;
  readonly #url: string;
  readonly #trace: (text: string) => void;
  /** What the reader has left running in other terminals. */
  readonly #background: StrandlineCommand[] = [];
  #pipeline: StrandlineCommand | undefined;
  /** Of the latest block of commands or statements. */
  #output = '';
  #lookAgain: (() => Promise<string>) | undefined;

  constructor(project: Project, url: string, trace: (text: string) => void = () => undefined) {
    this.#project = project;
    this.#shell = new DocShell(project, '.');
    this.#url = url;
    this.#trace = trace;
  }

  async follow(language: string, text: string): Promise<void> {
    const file = FILE_NAME.exec(text)?.[1];
    if (language === 'json') return;
    if (language === 'text') await this.#see(text);
    else if (language === 'sh') {
      this.#output = '';
      for (const line of text.replaceAll('\\\n', '').split('\n')) await this.#type(line.trim());
    } else if (language === 'sql') {
      this.#output = '';
      if (!text.startsWith('-- MySQL')) await this.#step(text, () => this.#query(text));
    } else if (file === undefined) throw new Error(`This block does not name its file:\n${text}`);
    else if (language === 'diff')
      this.#project.write(file, applyChanges(text, readFileSync(this.#project.file(file), 'utf8')));
    else {
      mkdirSync(path.dirname(this.#project.file(file)), { recursive: true });
      this.#project.write(file, text);
    }
  }

  async #type(line: string): Promise<void> {
    const command = line.replace(/(^|\s)#.*/, '').trim();
    if (/^#.*Ctrl-C/.test(line)) await this.#stopPipeline();
    if (command === '' || /^(npm|pip) (i|install)\b/.test(command)) return;
    this.#lookAgain = undefined;
    const exitCode = /# exits with (\d)/.exec(line)?.[1];
    if (command.endsWith('&')) this.#background.push(this.#shell.start(command.slice(0, -1)));
    else if (RUN.test(command) && exitCode === undefined) {
      await this.#stopPipeline();
      this.#pipeline = this.#shell.start(`exec env ${command}`);
      this.#background.push(this.#pipeline);
      await this.#pipeline.says('ready: ');
    } else
      await this.#step(command, async () => {
        const { stdout, stderr } = await this.#shell.run(command, Number(exitCode ?? 0));
        return stderr + stdout;
      });
  }

  async #step(text: string, run: () => Promise<string>): Promise<void> {
    const isLook = LOOKS.test(text);
    this.#lookAgain = isLook ? run : undefined;
    const output = await (isLook ? patiently(run) : run());
    this.#output += output;
    this.#trace(`$ ${text}\n${output}`);
  }

  async #see(shown: string): Promise<void> {
    let output = this.#output;
    await patiently(async () => {
      const all = [output, ...this.#background.map(({ stdout, stderr }) => stdout + stderr)].join('\n');
      const missing = missingLine(shown, all);
      if (missing === undefined) return;
      output = (await this.#lookAgain?.()) ?? output;
      throw new Error(`The guide shows "${missing}", and the reader sees:\n${all}`);
    });
  }

  /** Returns the rows as psql prints them. */
  async #query(text: string): Promise<string> {
    const client = new pg.Client({ connectionString: this.#url, types: { getTypeParser: () => String } });
    await client.connect();
    try {
      return [await client.query({ text, rowMode: 'array' })]
        .flat()
        .flatMap(({ fields, rows }) => [fields.map(({ name }) => name), ...rows])
        .map((cells) => cells.join(' | '))
        .join('\n');
    } finally {
      await client.end();
    }
  }

  /** Signals only npx. Under load, a signal to the whole group can arrive twice and cut the shutdown short. */
  async #stopPipeline(): Promise<void> {
    this.#pipeline?.child.kill('SIGTERM');
    await this.#pipeline?.exitCode();
    this.#pipeline = undefined;
  }
}

/** Unlike `waitUntil`, it ends with the error of the last look, which has the output. */
async function patiently<T>(look: () => Promise<T>): Promise<T> {
  const giveUpAt = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await look();
    } catch (error) {
      if (Date.now() > giveUpAt) throw error;
    }
    await delay(1_000);
  }
}
