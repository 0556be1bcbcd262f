import { startMariadb, startPostgres } from '@strandline/servers';
import { runSql, uniqueName } from '@strandline/test-kit';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { loginGateway } from '../shared/login-gateway.js';
import { loginAs, OUTBOX_TABLE, SetupProject, urlWith } from '../shared/setup-project.js';

describe.each([
  ['postgres', '.branch1', startPostgres, 'select rolname as name from pg_roles'],
  ['mysql', '@server1', startMariadb, 'select user as name from mysql.user'],
] as const)('on %s, a login that ends with %s', { timeout: 60_000 }, (kind, suffix, start, listUsers) => {
  let server: Awaited<ReturnType<typeof start>>;
  beforeAll(async () => {
    server = await start({ exclusive: true });
    return () => server[Symbol.asyncDispose]();
  });

  async function site() {
    const name = uniqueName();
    const direct = await server.createDatabase(name);
    await runSql(direct, OUTBOX_TABLE);
    const gateway = await loginGateway(direct, suffix);
    onTestFinished(() => gateway[Symbol.asyncDispose]());
    const routed = (url: string) =>
      urlWith(url, { port: gateway.port, username: decodeURIComponent(new URL(url).username) + suffix });
    const users = async () =>
      (await runSql(direct, listUsers)).map((row) => String(row['name'])).filter((one) => one.includes(name));
    return { name, direct, routed, users, project: new SetupProject() };
  }

  test.each(['', suffix])("init saves the role's URL with it (--role name%s)", async (given) => {
    const { name, direct, routed, users, project } = await site();
    for (let run = 0; run < 2; run += 1) {
      const { stdout, stderr } = await project.init(routed(direct), '--role', name + given);
      expect(stdout, stderr).toContain('The setup is finished.');
    }
    expect(await users()).toEqual([name]);
    expect(decodeURIComponent(new URL(project.url).username)).toBe(name + suffix);
  });

  test("setup saves the role's URL with it", async () => {
    const { direct, routed, project } = await site();
    project.configure(kind, { orders: {} });
    const { code, stdout, stderr } = await project.folder.ask(['setup', '--url', routed(direct)]);
    expect(code, stdout + stderr).toBe(0);
    expect(decodeURIComponent(new URL(project.url).username)).toBe(`strandline${suffix}`);
  });

  test.each([
    ['', true, true],
    ['', false, true],
    ['.reader', true, true],
    ['.reader', false, true],
    ['.reader', false, false],
    [suffix, false, false],
  ])(
    'leads setup to the role name%s (routed administrator: %s, pipeline: %s)',
    async (end, isAdminRouted, isRouted) => {
      const { name, direct, routed, users, project } = await site();
      const role = name + end;
      const url = isRouted ? routed(loginAs(direct, role)) : loginAs(direct, role);
      const ask = (...flags: string[]) =>
        project.folder.ask(['setup', '--url', isAdminRouted ? routed(direct) : direct, ...flags], {
          STRANDLINE_DATABASE_URL: url,
        });
      project.configure(kind, { orders: {} });
      expect((await ask('--sql')).stdout).toContain(kind === 'postgres' ? `to "${role}";` : `to '${role}'@`);
      for (let run = 0; run < 2; run += 1) {
        const { code, stdout, stderr } = await ask();
        expect(code, stdout + stderr).toBe(0);
      }
      expect(await users()).toEqual([role]);
    },
  );

  test('is in no remedy of doctor', async () => {
    const { name, direct, routed, project } = await site();
    const env = { STRANDLINE_DATABASE_URL: routed(loginAs(direct, name)) };
    project.configure(kind, { orders: {} });
    await project.folder.ask(['setup', '--url', direct], env);
    const revokes = {
      postgres: [`alter role ${name} noreplication`, `revoke connect on database ${name} from public`],
      mysql: [`revoke replication slave on *.* from ${name}`, `revoke select on outbox from ${name}`],
    };
    for (const revoke of revokes[kind]) {
      await runSql(direct, revoke);
      const { code, stdout } = await project.folder.ask(['doctor'], env);
      expect([code, stdout]).toEqual([1, expect.not.stringContaining(suffix)]);
    }
  });
});
