import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { preparePatroni } from '../src/index.js';
import { identify } from '../src/process/process-identity.js';
import { descendantsOf } from '../src/process/process-tree.js';

/** As /proc/net/tcp prints them. */
const LOOPBACK = '0100007F';
const LISTENING = '0A';

/** None if the process ends meanwhile. */
function openFilesOf(pid: number): string[] {
  const folder = `/proc/${String(pid)}/fd`;
  try {
    return readdirSync(folder).map((fd) => readlinkSync(path.join(folder, fd)));
  } catch {
    return [];
  }
}

function listenersOf(pids: readonly number[]): { host: string; port: number }[] {
  const files = new Set(pids.flatMap(openFilesOf));
  return readdirSync('/proc/net')
    .filter((name) => /^tcp6?$/.test(name))
    .flatMap((name) => readFileSync(`/proc/net/${name}`, 'utf8').split('\n'))
    .map((line) => line.trim().split(/\s+/))
    .filter((fields) => fields[3] === LISTENING && files.has(`socket:[${fields[9] ?? ''}]`))
    .map(([, address = '']) => address.split(':'))
    .map(([host = '', port = '']) => ({ host, port: Number.parseInt(port, 16) }));
}

test('a cluster listens only on 127.0.0.1, and all its processes end when the run is killed', async () => {
  await preparePatroni('16');
  const script = path.join(import.meta.dirname, 'hold-patroni.js');
  const run = spawn(process.execPath, [script], { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void run.kill('SIGKILL'));
  const [line] = (await once(createInterface({ input: run.stdout }), 'line')) as [string];
  const pids = descendantsOf(run.pid ?? expect.fail('the run has no pid'));

  // Two of etcd, and the REST API and Postgres of each node. So the detached postmasters are among these processes.
  await expect.poll(() => listenersOf(pids).map(({ host }) => host)).toEqual(Array(6).fill(LOOPBACK));
  expect(listenersOf(pids).map(({ port }) => port)).toEqual(
    expect.arrayContaining(JSON.parse(line) as number[]),
  );

  run.kill('SIGKILL');
  await expect.poll(() => pids.filter((pid) => identify(pid) !== undefined), { timeout: 20_000 }).toEqual([]);
}, 180_000);
