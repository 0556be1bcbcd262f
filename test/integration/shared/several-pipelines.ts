import { appendFileSync, readFileSync } from 'node:fs';
import { startRedis, type RedisServer } from '@strandline/servers';
import {
  createShop,
  runSql,
  ShopProject,
  shopUrl,
  ShopWriter,
  TcpProxy,
  waitUntil,
  type CommandProcess,
} from '@strandline/test-kit';
import { expect } from 'vitest';

export interface SeveralPipelines extends AsyncDisposable {
  readonly names: readonly string[];
  readonly address: TcpProxy;
  readonly redis: RedisServer;
  readonly project: ShopProject;
  readonly writer: ShopWriter;
  until(what: string, check: () => boolean | Promise<boolean>): Promise<unknown>;
  logged(process: CommandProcess, message: string): Promise<unknown>;
  run(state: 'running' | 'standing by'): Promise<CommandProcess>;
  moveTo(next: { readonly url: string }): void;
  untilWritten(events?: number): Promise<void>;
  untilDelivered(): Promise<void>;
}

/** The config and role of `init`, repeated for several pipelines of one process. All connect through `address`. */
export async function severalPipelines(
  first: { readonly url: string },
  count: number,
): Promise<SeveralPipelines> {
  let server = first;
  const names = ['shop', 'b', 'c', 'd', 'e'].slice(0, count);
  const [redis, address, project] = [
    await startRedis({ exclusive: true }),
    await TcpProxy.startPlain(server.url),
    new ShopProject(),
  ];
  const writer = new ShopWriter(() => server.url);
  await createShop(server.url);
  await project.init(address.url, redis.url);
  appendFileSync(project.file('calls'), '');
  project.edit(/const effect = [^]*?\n\}\n/, "import { appendFileSync } from 'node:fs';\n");
  project.edit(
    'return apply(event, ctx);',
    "appendFileSync('calls', `${name} ${event.key}=${event.payload}\\n`);",
  );
  project.edit(
    'default definePipeline({',
    `default ${JSON.stringify(names)}.map((name) => definePipeline({ onReplayStart() {},`,
  );
  project.edit("name: 'shop',", 'name,');
  project.edit(/\}\);\s*$/, '}));');
  if (server.url.startsWith('postgres'))
    project.edit('postgres({', "postgres({ publication: 'strandline_shop',");

  const started: CommandProcess[] = [];
  const until = (what: string, check: () => boolean | Promise<boolean>) =>
    waitUntil(what, check, { deadlineMs: 90_000, everyMs: 20 }).catch((error: unknown) => {
      throw new Error([String(error), ...started.map(({ stderr }) => stderr.slice(-5_000))].join('\n'));
    });
  const logged = (process: CommandProcess, message: string) =>
    until(`every pipeline logs "${message}"`, () => {
      expect(process.code).toBeNull();
      return process.stderr.split(`"msg":"${message}`).length > count;
    });
  const committed = () => runSql(shopUrl(server.url), 'select k, version from orders where version > 0');
  const total = async () => (await committed()).reduce((sum, { version }) => sum + Number(version), 0);

  /** A key may repeat a suffix of its events, but never skip one. */
  function lastVersions() {
    const last = new Map<string, number>();
    for (const line of readFileSync(project.file('calls'), 'utf8').split('\n').slice(0, -1)) {
      const [strand = '', version] = line.split('=');
      if (Number(version) > (last.get(strand) ?? 0) + 1)
        throw new Error(`An event is missing before ${line}.`);
      last.set(strand, Number(version));
    }
    return last;
  }

  return {
    ...{ names, address, redis, project, writer, until, logged },
    async run(state: 'running' | 'standing by') {
      const process = project.start('run');
      started.push(process);
      await logged(process, state);
      return process;
    },
    moveTo(next: { readonly url: string }) {
      server = next;
      address.redirect(next.url);
    },
    async untilWritten(events = 15) {
      const goal = (await total()) + events;
      writer.start();
      await until('the application has written', async () => (await total()) >= goal);
    },
    async untilDelivered() {
      const due = await committed();
      await until('the committed events are delivered', () => {
        const last = lastVersions();
        return names.every((name) =>
          due.every(({ k, version }) => (last.get(`${name} ${String(k)}`) ?? 0) >= Number(version)),
        );
      });
    },
    async [Symbol.asyncDispose]() {
      await writer.stop();
      for (const part of [project, address, redis]) await part[Symbol.asyncDispose]();
    },
  };
}
