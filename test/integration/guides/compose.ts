/** Runs the services of the Django example's compose file as local processes. */
import { cpSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { freePort, pythonEnvironment, startPostgres, startRedis } from '@strandline/servers';
import { runSql } from '@strandline/test-kit';
import { parse } from 'yaml';
import { z } from 'zod';
import { root } from '../../docs/pages.js';
import { CommandFolder, type StrandlineCommand } from '../shared/strandline-command.js';

const FOLDER = path.join(root, 'examples/django');

/** Strict, so that a new field is not silently left out of the test. */
const service = z.strictObject({
  image: z.string().optional(),
  build: z
    .union([
      z.literal('.'),
      z.strictObject({ context: z.literal('../..'), dockerfile: z.literal('infra/container/Dockerfile') }),
    ])
    .optional(),
  command: z.array(z.string()),
  environment: z.record(z.string(), z.string()).default({}),
  volumes: z.array(z.string().regex(/^\.\/[^:]+:\/config\/[^:/]+:ro$/)).default([]),
  depends_on: z.record(z.string(), z.strictObject({ condition: z.string() })).default({}),
  // These concern only the container engine.
  ports: z.unknown().optional(),
  healthcheck: z.unknown().optional(),
  restart: z.unknown().optional(),
  stop_grace_period: z.unknown().optional(),
});

const read = (name: string): string => readFileSync(path.join(FOLDER, name), 'utf8');

export class Compose implements AsyncDisposable {
  readonly services = z
    .object({ services: z.record(z.string(), service) })
    .parse(parse(read('compose.yaml'), { merge: true })).services;
  /** The latest process of each service that is no server. */
  readonly processes = new Map<string, StrandlineCommand>();
  readonly #cleanUps: AsyncDisposable[] = [];
  /** The addresses in the file, and those on this machine. */
  readonly #addresses: [string, string][] = [];
  readonly #started = new Map<string, Promise<void>>();
  #python: Record<string, string> = {};

  /** `docker compose up --detach` */
  async up(): Promise<void> {
    this.#python = await pythonEnvironment(read('requirements.txt').trim().split('\n'));
    const port = String(await freePort());
    this.#addresses.push(['web:8000', `localhost:${port}`], ['0.0.0.0:8000', `127.0.0.1:${port}`]);
    await Promise.all(Object.keys(this.services).map((name) => this.#up(name)));
  }

  local(text: string): string {
    return this.#addresses.reduce((before, [given, real]) => before.replaceAll(given, real), text);
  }

  /** The value of a service's variable. */
  variable(name: string, variable: string): string {
    return this.local(this.#service(name).environment[variable] ?? '');
  }

  /** `docker compose start` */
  start(name: string): StrandlineCommand {
    const started = this.run(name, this.#service(name).command);
    this.processes.set(name, started);
    return started;
  }

  /** `docker compose run --no-deps`. The process has only the service's variables, and a folder with only its files. */
  run(name: string, command: readonly string[]): StrandlineCommand {
    const { build, environment, volumes } = this.#service(name);
    const folder = new CommandFolder();
    this.#cleanUps.push(folder);
    const args = command.map((word) => this.local(word));
    const env = {
      ...Object.fromEntries(Object.keys(process.env).map((inherited) => [inherited, undefined])),
      ...Object.fromEntries(Object.entries(environment).map(([one, value]) => [one, this.local(value)])),
    };
    if (build === '.') {
      cpSync(FOLDER, folder.file('.'), { recursive: true });
      return folder.start(args, { program: ['/usr/bin/env'], env: { ...env, ...this.#python } });
    }
    for (const [from = '', to = ''] of volumes.map((volume) => volume.split(':')))
      cpSync(path.join(FOLDER, from), folder.file(path.basename(to)));
    return folder.start(args, { env });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#started.values());
    for (const one of this.#cleanUps.toReversed()) await one[Symbol.asyncDispose]();
  }

  #service(name: string): z.output<typeof service> {
    const found = this.services[name];
    if (found === undefined) throw new Error(`compose.yaml has no service ${name}.`);
    return found;
  }

  #up(name: string): Promise<void> {
    const started = this.#started.get(name) ?? this.#launch(name);
    this.#started.set(name, started);
    return started;
  }

  async #launch(name: string): Promise<void> {
    const { image, command, environment, depends_on: dependencies } = this.#service(name);
    for (const [other, { condition }] of Object.entries(dependencies)) {
      await this.#up(other);
      const job = condition === 'service_completed_successfully' ? this.processes.get(other) : undefined;
      if (job !== undefined && (await job.exitCode()) !== 0)
        throw new Error(`${other} failed:\n${job.stdout}${job.stderr}`);
    }
    if (image === 'postgres:18') await this.#postgres(name, command, environment);
    else if (image === 'redis:7') {
      const redis = await startRedis({ args: command.slice(1) });
      this.#cleanUps.push(redis);
      this.#addresses.push([`redis://${name}:6379`, redis.url]);
    } else if (image === undefined) this.start(name);
    else throw new Error(`The test has no server for the image ${image}.`);
  }

  async #postgres(
    name: string,
    command: readonly string[],
    variables: Record<string, string>,
  ): Promise<void> {
    const given = command.filter((word) => word.includes('=')).map((word) => word.split('='));
    const settings = { wal_level: 'replica', ...(Object.fromEntries(given) as Record<string, string>) };
    const postgres = await startPostgres({ settings });
    this.#cleanUps.push(postgres);
    await runSql(
      postgres.url,
      `create database ${String(variables['POSTGRES_DB'])}`,
      `alter role postgres password '${String(variables['POSTGRES_PASSWORD'])}'`,
    );
    this.#addresses.push([`@${name}:5432`, `@${new URL(postgres.url).host}`]);
  }
}
