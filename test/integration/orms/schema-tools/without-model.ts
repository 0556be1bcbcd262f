import { ormPackages, runSql, type NpmPackages } from '@strandline/test-kit';
import { expect } from 'vitest';
import { Folder, pasted, type OpenProject, type ToolProject } from './project.js';

/** The outbox comes from the printed statements, and events are written in SQL. */
function withStatements(
  folder: Folder,
  synchronize: (url: string) => Promise<string>,
  setting: (advice: Parameters<ToolProject['follow']>[0]) => void,
): ToolProject {
  const migrations: string[] = [];
  const migrate = async (url: string): Promise<void> => {
    await synchronize(url);
    await runSql(url, ...migrations);
  };
  return {
    folder,
    migrate,
    follow(advice, url) {
      setting(advice);
      migrations.push(pasted(advice, /in a migration/));
      return migrate(url);
    },
    async expectNoChange(url) {
      expect(await synchronize(url)).toBe('[]\n');
    },
    write: (url) =>
      runSql(
        url,
        ...['1', '2'].map(
          (n) =>
            `insert into strandline_outbox (${url.startsWith('postgres') ? 'key' : '`key`'}, type, payload) values ('a', 'paid', '{"n": ${n}}')`,
        ),
      ),
  };
}

export const typeorm: OpenProject = async (kind) => {
  const folder = await Folder.create(ormPackages, ['typeorm']);
  let decorated = '';
  const synchronize = (url: string) =>
    folder.script(
      url,
      `import { DataSource, Entity, PrimaryColumn } from 'typeorm';
      const entity = (decorator) => {
        class Row {}
        PrimaryColumn({ type: 'int' })(Row.prototype, 'id');
        decorator(Row);
        return Row;
      };
      const entities = [Entity({ name: 'orders' }), ${decorated}].map(entity);
      const source = await new DataSource({ type: '${kind}', url: process.env.DATABASE_URL, entities }).initialize();
      console.log((await source.driver.createSchemaBuilder().log()).upQueries.map(({ query }) => query));
      await source.synchronize();`,
    );
  return withStatements(folder, synchronize, (advice) => {
    decorated = pasted(advice, /map the outbox/).slice(1);
  });
};

export const mikroOrm =
  (packages: NpmPackages): OpenProject =>
  async (kind) => {
    const driver = `@mikro-orm/${kind === 'postgres' ? 'postgresql' : 'mysql'}`;
    const folder = await Folder.create(packages, [driver]);
    let setting = '';
    const synchronize = (url: string) =>
      folder.script(
        url,
        `import { EntitySchema, MikroORM } from '${driver}';
        const entities = [new EntitySchema({ name: 'Orders', properties: { id: { type: 'number', primary: true } } })];
        const { schema } = await MikroORM.init({ clientUrl: process.env.DATABASE_URL, entities, ${setting} });
        console.log((await schema.getUpdateSchemaSQL({ wrap: false })).split('\\n').filter(Boolean));
        await schema.updateSchema();`,
      );
    return withStatements(folder, synchronize, (advice) => {
      setting = pasted(advice, /would drop/);
    });
  };
