import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { DatabaseKind } from '@strandline/test-kit';
import { Project, root } from '../../packaging/package/project.js';
import { CONFIG, type StrandlineCommand } from '../../shared/strandline-command.js';

export type Variables = Readonly<Record<string, string>>;

/** If an env file has this variable, the inbox's client uses it instead of the pipeline's URL. */
export const INBOX_URL = 'INBOX_URL';

/** These processes end before optimized code pays off, and a year starts hundreds of them. */
const COMMAND = `#!/bin/sh
export NODE_COMPILE_CACHE='${path.join(root, '.cache', 'compiled')}'
exec '${process.execPath}' --no-opt --single-threaded-gc node_modules/.bin/strandline "$@"
`;

/** The inboxes of docs/guides/effects-once.md. */
const DRIVERS = {
  postgres: {
    pool: `import pg from 'pg';
const pool = new pg.Pool({ ...strandline.postgresPoolOptions(url), max: 4 });
const options = {};`,
    marks: ['$1', '$2', '$3'],
  },
  mysql: {
    pool: `import { createPool } from 'mysql2/promise';
const pool = createPool({ ...strandline.mysqlPoolOptions(url), connectionLimit: 4 });
const options = { table: \`strandline_\${new URL(url).pathname.slice(1)}.strandline_inbox\` };`,
    marks: ['?', '?', '?'],
  },
} as const;

function handlers(kind: DatabaseKind): string {
  const { pool, marks } = DRIVERS[kind === 'postgres' ? 'postgres' : 'mysql'];
  return `import { existsSync } from 'node:fs';
import * as strandline from 'strandline';

const url = process.env.${INBOX_URL} || strandline.env('STRANDLINE_DATABASE_URL');
${pool}

export const projection = (pipeline) => ({
  handle: strandline.inbox(pool, async (tx, event) => {
    if (existsSync(\`bugs/\${process.env.ENVIRONMENT}/\${event.key}\`)) throw new strandline.PermanentError('a bug');
    await tx.query('insert into effects (pipeline, event_key, event_serial) values (${marks.join(', ')})', [
      pipeline, event.key, event.payload.serial,
    ]);
  }, options),
  async onReplayStart({ key }) {
    if (key === undefined) await pool.query('delete from effects where pipeline = ${marks[0]}', [pipeline]);
    else await pool.query('delete from effects where pipeline = ${marks[0]} and event_key = ${marks[1]}', [pipeline, key]);
  },
});
`;
}

/** The team's project: one config, one env file for each environment, and a shell in which `strandline` is the packed command. */
export class Repository extends Project {
  readonly pipelines = ['orders'];
  /** The name that the config has in place of one of these. */
  #newName: string | null = null;

  constructor() {
    super();
    mkdirSync(this.file('bin'));
    writeFileSync(this.file('bin/strandline'), COMMAND, { mode: 0o755 });
  }

  /** Running processes keep their release, because Node resolves the link when it loads a module. */
  install(modules: string): void {
    rmSync(this.file('node_modules'), { force: true });
    symlinkSync(modules, this.file('node_modules'));
  }

  /** The shell has none of this process's variables but the PATH, so a command without `--dotenv` finds no database. */
  shell(line: string, variables: Variables = {}): StrandlineCommand {
    const PATH = [this.file('bin'), process.env['PATH']].join(path.delimiter);
    const assignments = Object.entries({ PATH, ...variables }).map(([name, value]) => `${name}=${value}`);
    return this.start('env', ['-i', ...assignments, 'sh', '-c', line]);
  }

  /** Replaces the handler that `init` has left to fill in. */
  fillInHandler(kind: DatabaseKind): void {
    this.write('handlers.mjs', handlers(kind));
    this.#edit(/^import .*\n/m, "$&import { projection } from './handlers.mjs';\n");
    this.#edit(/^ {2}handle\(event, ctx\) \{[^]*?\n {2}\},/m, "  ...projection('orders'),");
  }

  /** Adds a copy of the first pipeline under another name. */
  addPipeline(name: string): void {
    if (this.pipelines.length === 1) this.#edit(/(definePipeline\(\{[^]*\}\));/, '[$1];');
    const [first = ''] = /definePipeline\(\{[^]*?\n\}\)/.exec(this.read(CONFIG)) ?? [];
    this.#edit(/\];\s*$/, `, ${first.replaceAll("'orders'", `'${name}'`)}];\n`);
    this.pipelines.push(name);
  }

  /** Changes only the name, so the handler's effects still count for the former pipeline. */
  renamePipeline(from: string, to: string): void {
    this.#edit(new RegExp(`name: '${from}'`), `name: '${to}'`);
    this.#newName = to;
  }

  /** Gives the renamed pipeline this name. Returns false if there is none, or the name is not one of the team's. */
  restoreName(name: string): boolean {
    if (this.#newName === null || !this.pipelines.includes(name)) return false;
    this.#edit(new RegExp(`name: '${this.#newName}'`), `name: '${name}'`);
    this.#newName = null;
    return true;
  }

  /** The handler fails permanently for this key. */
  addBug(environment: string, key: string): void {
    mkdirSync(this.file(`bugs/${environment}`), { recursive: true });
    this.write(`bugs/${environment}/${key}`, '');
  }

  fixBugs(environment: string): void {
    rmSync(this.file(`bugs/${environment}`), { recursive: true, force: true });
  }

  #edit(pattern: RegExp, replacement: string): void {
    const config = this.read(CONFIG);
    if (config.search(pattern) === -1) throw new Error(`The config lacks ${String(pattern)}:\n${config}`);
    this.write(CONFIG, config.replace(pattern, replacement));
  }
}
