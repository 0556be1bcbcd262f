import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { waitUntil } from '@strandline/test-kit';
import { PIPELINE, ROLE } from '../names.js';
import type { Delivery, Stop } from './verdict.js';

const COMMAND = fileURLToPath(new URL('../../../../packages/strandline/bin/strandline.js', import.meta.url));
/** Variables such as DATABASE_URL would override those that `init` writes. */
const ENVIRONMENT = {};
const TIMEOUT = { deadlineMs: 120_000 };

/** `strandline run` with the config and the least-privilege role that `init --apply` creates. */
export class Service implements AsyncDisposable {
  readonly delivered: Delivery[] = [];
  /** Its output, except for deliveries. */
  readonly log: string[] = [];
  /** Set when the latest process has ended, other than by a clean shutdown. */
  failure: Stop | null = null;
  readonly #folder: string;
  #child: ChildProcess | null = null;

  static async init(folder: string, databaseUrl: string, redisUrl: string): Promise<Service> {
    const args = [
      ...['init', '--apply', '--url', databaseUrl, '--redis', redisUrl, '--name', PIPELINE, '--role', ROLE],
      ...[
        '--table',
        'outbox',
        '--snapshot-order',
        'id',
        '--variables',
        '.env',
        '--out',
        'strandline.config.mjs',
      ],
    ];
    await promisify(execFile)(process.execPath, [COMMAND, ...args], { cwd: folder, env: ENVIRONMENT });
    // The operations check the stops, and their remedies as printed.
    const config = `${folder}/strandline.config.mjs`;
    writeFileSync(config, readFileSync(config, 'utf8').replace("onGap: 'repair'", "onGap: 'stop'"));
    return new Service(folder);
  }

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Resolves when the pipeline is ready or has failed. */
  async start(): Promise<void> {
    const child = spawn(process.execPath, [COMMAND, 'run', '--dotenv', '.env'], {
      cwd: this.#folder,
      env: ENVIRONMENT,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    this.#child = child;
    this.failure = null;
    const from = this.log.length;
    createInterface(child.stderr).on('line', (line) => {
      this.#record(line);
    });
    child.once('close', (exitCode) => {
      this.#child = null;
      if (exitCode === 0) return;
      const message = this.log
        .slice(from)
        .filter((line) => !line.startsWith('{'))
        .join('\n');
      this.failure = {
        code: /\b[A-Z]+_[A-Z_]+\b/.exec(message)?.[0] ?? `exit code ${String(exitCode)}`,
        message,
      };
    });
    await waitUntil(
      'the pipeline is ready',
      () => this.#child === null || this.log.slice(from).some((line) => line.includes('ready: ')),
      TIMEOUT,
    );
  }

  async stop(): Promise<void> {
    this.#child?.kill('SIGTERM');
    await waitUntil('the pipeline has shut down', () => this.#child === null, TIMEOUT);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'close');
  }

  #record(line: string): void {
    if (line.endsWith('"msg":"handled"}')) {
      const { id, key, type } = JSON.parse(line) as Record<'id' | 'key' | 'type', string>;
      this.delivered.push({ id: Number(id), key, type });
    } else this.log.push(line);
  }
}
