import { writeFileSync } from 'node:fs';
import { backquoteName, ownDatabaseOf, quoteName } from '@strandline/sql';
import { databaseKinds, runSql, waitUntil } from '@strandline/test-kit';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { environmentServer, type EnvironmentServer } from '../shared/environment-server.js';
import { CommandFolder, CONFIG } from '../shared/strandline-command.js';

/** Each of these characters ends a quote or a comment, or is a placeholder, somewhere. */
const ODD = ' $$ $_$ "`%s ? :x \\\'; --';
const PASSWORD = `p${ODD}\\`;

describe.each(databaseKinds)('on %s', { timeout: 180_000 }, (kind) => {
  const isPostgres = kind === 'postgres';
  const quote = isPostgres ? quoteName : backquoteName;
  /** MySQL has no way to write a control character of a name as an escape. */
  const odd = (name: string): string => `${name}${ODD}${isPostgres ? '\r\n\\q \u202e' : ''}z`;
  let server: EnvironmentServer;

  beforeAll(async () => {
    server = await environmentServer(kind);
    return () => server[Symbol.asyncDispose]();
  });

  /** A project in which every name is odd. Its handler fails, so that the event reaches the SQL store. */
  async function oddProject(database: string, role: string) {
    const [schema, table, column] = [odd(database), odd('t'), odd('c')];
    const [home, store] = isPostgres ? [database, schema] : [schema, ownDatabaseOf(schema)];
    const [admin, sqlName] = [server.url(encodeURIComponent(home)), `${quote(schema)}.${quote(table)}`];
    await server.run(`create database ${quote(home)}`);
    await runSql(
      admin,
      ...(isPostgres
        ? [`create schema ${quote(schema)}`, `grant all on schema ${quote(schema)} to public`]
        : []),
      `create table ${sqlName} (id int primary key, ${quote(column)} varchar(50) not null, payload json)`,
    );
    const url = Object.assign(new URL(admin), {
      username: encodeURIComponent(role),
      password: encodeURIComponent(PASSWORD),
    }).href;
    const outbox = {
      table: `${quoteName(schema)}.${quoteName(table)}`,
      id: 'id',
      key: column,
      payload: 'payload',
    };
    const source = { url, outbox, ...(isPostgres ? { publication: odd('p') } : { firstStart: 'now' }) };
    const type = isPostgres ? 'postgres' : 'mysql';
    const folder = new CommandFolder();
    onTestFinished(() => folder[Symbol.asyncDispose]());
    writeFileSync(
      folder.file(CONFIG),
      `import { deadLetters, definePipeline, fileOffsets, ${type} } from 'strandline';
       export default definePipeline({ name: '${database}', source: ${type}(${JSON.stringify(source)}),
         offsets: fileOffsets({ directory: 'offsets' }), retry: { attempts: 1 }, parking: { schedule: null },
         deadLetters: deadLetters(${JSON.stringify({ [type]: { url }, schema: store })}),
         handle: () => { throw new Error('no'); } });`,
    );
    const ends = async (code: number, ...args: string[]): Promise<string> => {
      const command = folder.start(args);
      expect(await command.exitCode(), command.stdout + command.stderr).toBe(code);
      return command.stdout;
    };
    const remedies = async (): Promise<string[]> => {
      const { pipelines } = JSON.parse(await ends(1, 'doctor', '--json')) as {
        pipelines: [{ findings: { result: string; remedy: string }[] }];
      };
      return pipelines[0].findings.filter(({ result }) => result === 'fail').map(({ remedy }) => remedy);
    };
    return { admin, store, sqlName, folder, ends, remedies };
  }

  test.each([
    ['named', odd('r')],
    ['placeholder', '<password>'],
  ])('setup creates the role and the pipeline runs (%s)', async (database, role) => {
    const { admin, store, sqlName, folder, ends } = await oddProject(database, role);
    await ends(0, 'setup', '--url', admin);
    const run = folder.start(['run']);
    await run.says('ready: ');
    await runSql(admin, `insert into ${sqlName} values (1, 'a', '{}')`);
    const letters = `select 1 from ${quote(store)}.strandline_dead_letters`;
    await waitUntil('the event is parked', async () => (await runSql(admin, letters)).length === 1);
  });

  test("the script of setup, and doctor's remedy, run line by line in another session", async () => {
    const role = odd('s');
    const { admin, sqlName, ends, remedies } = await oddProject('printed', role);
    const runLines = (script: string) =>
      runSql(admin, ...script.split(/[\r\n]/).filter((line) => !/^(--|$)/.test(line)));
    await ends(0, 'setup', '--url', admin);
    const revoke = `revoke select on ${sqlName} from ${quote(role)}`;
    if (isPostgres)
      await runSql(
        admin,
        `create role ${quote(odd('o'))} login`,
        `alter table ${sqlName} owner to ${quote(odd('o'))}`,
        `drop publication ${quote(odd('p'))}`,
      );
    // A login needs some privilege in the database.
    else await runSql(admin, `grant insert on ${sqlName} to ${quote(role)}`);

    await runSql(admin, revoke);
    await runLines(await ends(0, 'setup', '--sql', '--url', admin));
    await ends(0, 'doctor');

    await runSql(admin, revoke);
    const grants = (await remedies()).filter((remedy) =>
      remedy.startsWith(`grant select on ${isPostgres ? '' : '`'}`),
    );
    await runLines(grants.join('\n'));
    await ends(0, 'doctor');
  });
});
