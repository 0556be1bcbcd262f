import { execFileSync } from 'node:child_process';
import { chownSync, existsSync, statSync } from 'node:fs';
import { Socket } from 'node:net';
import { startPostgres, type PostgresServer } from '@strandline/servers';
import { runSql, uniqueName } from '@strandline/test-kit';
import { beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { loginGateway } from '../shared/login-gateway.js';
import { loginAs, OUTBOX_TABLE, SetupProject, urlWith } from '../shared/setup-project.js';

let server: PostgresServer;
beforeAll(async () => {
  server = await startPostgres({ exclusive: true, origin: 'local' });
  await runSql(server.url, 'create role neon_superuser');
  return () => server[Symbol.asyncDispose]();
});

/** @param isNeon otherwise the server has only the role that a dump from Neon brings */
async function site(isNeon: boolean) {
  const role = uniqueName();
  const root = await server.createDatabase(role);
  await runSql(
    root,
    `create role ${role}_a login createrole replication password 'secret'`,
    `alter database ${role} owner to ${role}_a`,
    ...(isNeon ? [`alter database ${role} set neon.timeline_id = '0'`] : []),
    `set role ${role}_a; ${OUTBOX_TABLE}`,
  );
  const gateway = await loginGateway(root, '');
  onTestFinished(() => gateway[Symbol.asyncDispose]());
  const admin = urlWith(loginAs(root, `${role}_a`), { port: gateway.port });
  return { role, root, admin, gateway, project: new SetupProject() };
}

/** The sockets still lead to this machine. Node reads `remoteAddress` from this method, and the getter cannot be replaced. */
function seemRemote(): void {
  const prototype = Socket.prototype as unknown as { _getpeername(): object };
  const spy = vi.spyOn(prototype, '_getpeername').mockReturnValue({ address: '192.0.2.1' });
  onTestFinished(() => {
    spy.mockRestore();
  });
}

test.each([true, false])('only Neon gets the plain password, and no output has it (%s)', async (isNeon) => {
  const { role, admin, gateway, project } = await site(isNeon);
  const { stdout, stderr } = await project.init(admin, '--role', role);
  expect(stdout, stderr).toContain('The setup is finished.');
  const { password } = new URL(project.url);
  expect(gateway.sent().includes(password)).toBe(isNeon);
  expect(gateway.sent().includes("password 'SCRAM-SHA-256$")).toBe(!isNeon);
  expect(stdout + stderr).not.toContain(password);
});

test('a refusal of the statement does not show the password', async () => {
  const { admin, project } = await site(true);
  const { code, stdout, stderr } = await project.init(admin, '--role', 'pg_reserved', '--verbose');
  expect([code, stderr]).toEqual([1, expect.stringContaining('SETUP_STATEMENT')]);
  expect(stdout + stderr).not.toContain(new URL(project.url).password);
});

test('on a network with TLS, the role is created', async () => {
  const { role, root, project } = await site(true);
  const directory = server.dataDirectory ?? '';
  const request = 'req -x509 -nodes -subj /CN=localhost -keyout server.key -out server.crt';
  execFileSync('openssl', request.split(' '), { cwd: directory, stdio: 'ignore' });
  const { uid, gid } = statSync(directory);
  chownSync(`${directory}/server.key`, uid, gid);
  await runSql(root, 'alter system set ssl = on');
  await server.restart();
  seemRemote();
  const admin = urlWith(loginAs(root, `${role}_a`), { search: 'sslmode=no-verify' });
  const { stdout, stderr } = await project.init(admin, '--role', role);
  expect(stdout, stderr).toContain('The setup is finished.');
});

test('on a network without TLS, nothing is written or run', async () => {
  const { role, root, admin, gateway, project } = await site(true);
  seemRemote();
  expect((await project.init(admin, '--role', role)).stderr).toMatch(/SETUP_URL[^]*no TLS[^]*Neon console/);
  expect(existsSync(project.folder.file('.env.strandline'))).toBe(false);
  project.configure('postgres', { orders: {} });
  const env = { STRANDLINE_DATABASE_URL: loginAs(admin, role) };
  expect((await project.folder.ask(['setup', '--url', admin], env)).stderr).toContain('no TLS');
  expect(gateway.sent()).not.toMatch(/create (role|schema|publication)/);
  expect(await runSql(root, `select from pg_roles where rolname = '${role}'`)).toEqual([]);
});
