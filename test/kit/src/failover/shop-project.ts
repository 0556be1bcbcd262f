import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { parseEnv } from 'node:util';
import { ADMIN_TOKEN } from '../admin-token.js';
import { withOption } from '../generated-config.js';
import { createProjectFolder, programFile } from '../programs.js';
import { PARKED_KEY, SHOP, adminUrl, shopUrl } from './shop.js';
import { isPostgres } from './sql-session.js';

const CONFIG = 'strandline.config.mjs';
/** The parked key's handler fails while this file exists. */
const BROKEN = 'broken';

/** One run of the built `strandline` command. */
export class CommandProcess {
  stdout = '';
  stderr = '';
  /** Null while it runs, and -1 after a signal. */
  code: number | null = null;
  readonly exited: Promise<this>;
  readonly #kill: (signal: NodeJS.Signals) => void;

  constructor(folder: string, args: readonly string[], env: NodeJS.ProcessEnv) {
    // These processes end before optimized code pays off.
    const child = spawn(process.execPath, ['--no-opt', programFile('command'), ...args], {
      cwd: folder,
      // Loading extra certificates is a noticeable part of each start.
      env: {
        ...process.env,
        LOG_LEVEL: '',
        NODE_EXTRA_CA_CERTS: undefined,
        npm_lifecycle_event: undefined,
        ...env,
      },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    child.stdout.setEncoding('utf8').on('data', (text: string) => (this.stdout += text));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.stderr += text));
    this.#kill = (signal) => void child.kill(signal);
    this.exited = once(child, 'close').then(() => {
      this.code = child.exitCode ?? -1;
      return this;
    });
  }

  stop(signal: NodeJS.Signals): Promise<this> {
    this.#kill(signal);
    return this.exited;
  }
}

/** A folder with the config that `strandline init` writes for the shop. It is inside the repository, to import `strandline`. */
export class ShopProject implements AsyncDisposable {
  readonly #folder = createProjectFolder('shop-');
  readonly #started: CommandProcess[] = [];
  #env: NodeJS.ProcessEnv = {};

  /** Runs `init --apply`, and replaces only the handler. */
  async init(serverUrl: string, redisUrl: string): Promise<void> {
    await this.succeed(
      ...['init', '--url', adminUrl(serverUrl), '--redis', redisUrl, '--name', SHOP],
      ...['--table', 'outbox', '--key', 'k', '--out', CONFIG, '--apply'],
    );
    this.#env = { REDIS_URL: redisUrl, ...parseEnv(readFileSync(this.file('.env.strandline'), 'utf8')) };
    writeFileSync(this.file(BROKEN), '');
    this.edit('import {', `${effectCode(serverUrl)}\nimport {`);
    this.edit(/ctx\.log\.info\(.*\);/, 'return apply(event, ctx);');
  }

  file(name: string): string {
    return path.join(this.#folder, name);
  }

  /** Changes the config for the commands that start afterwards. */
  edit(pattern: string | RegExp, replacement: string): void {
    const text = withOption(readFileSync(this.file(CONFIG), 'utf8'), pattern, SHOP);
    writeFileSync(
      this.file(CONFIG),
      text.replace(pattern, () => replacement),
    );
  }

  /** The connection string of the role that `init` has created. */
  get roleUrl(): string {
    return this.#env['STRANDLINE_DATABASE_URL'] ?? '';
  }

  /** Gives one of the pipeline's three database connections the host and port of this server or proxy. Once for each. */
  route(connection: 'source' | 'store' | 'inbox', to: { readonly url: string }): void {
    const { host } = new URL(to.url);
    const moved = JSON.stringify(Object.assign(new URL(this.roleUrl), { host }).href);
    // The store would otherwise follow the source.
    if (connection === 'source') this.edit('  deadLetters:', '  deadLetters:');
    if (connection === 'source') this.edit(/^ {4}url: .*,$/m, `    url: ${moved},`);
    else if (connection === 'store')
      this.edit("{ url: env('STRANDLINE_DATABASE_URL') }", `{ url: ${moved} }`);
    else this.edit(new RegExp(`(?<=${SHOP}:${SHOP}@)[^/]+`), host);
  }

  /** From now on the parked key would have effects if its handler were called. */
  fixHandler(): void {
    rmSync(this.file(BROKEN));
  }

  start(...args: readonly string[]): CommandProcess {
    const command = new CommandProcess(this.#folder, args, {
      STRANDLINE_ADMIN_TOKEN: ADMIN_TOKEN,
      ...this.#env,
    });
    this.#started.push(command);
    return command;
  }

  /** Throws with the command's output unless it exits with 0. */
  async succeed(...args: readonly string[]): Promise<CommandProcess> {
    const command = await this.start(...args).exited;
    if (command.code === 0) return command;
    throw new Error(
      `strandline ${args[0] ?? ''} exited with ${String(command.code)}:\n${command.stdout}${command.stderr}`,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map((command) => command.stop('SIGKILL')));
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** The inbox uses the application's role. Version 0 marks an old row, which has no effect. */
function effectCode(serverUrl: string): string {
  const url = JSON.stringify(shopUrl(serverUrl));
  const [driver, pool] = isPostgres(serverUrl)
    ? ['pg', `new driver.Pool({ connectionString: ${url}, allowExitOnIdle: true })`]
    : ['mysql2/promise', `driver.createPool({ uri: ${url}, allowPublicKeyRetrieval: true })`];
  return `import { existsSync } from 'node:fs';
import driver from '${driver}';
import { inbox, PermanentError } from 'strandline';

const effect = inbox(${pool}, (tx, { key, payload }) =>
  tx.query(\`insert into effects (k, version) values ('\${key}', \${Number(payload)})\`));

function apply(event, ctx) {
  if (event.key === '${PARKED_KEY}' && existsSync('${BROKEN}')) throw new PermanentError('The handler is broken.');
  if (Number(event.payload) > 0) return effect(event, ctx);
}
`;
}
