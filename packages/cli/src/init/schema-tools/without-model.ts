/* Tools that can leave a table alone. The outbox then needs no entity, only a migration. */
import { DEAD_LETTER_SCHEMA } from '@strandline/source-kit/setup';
import { sqlText, type SchemaTool } from './tool.js';

const migration: SchemaTool['migration'] = (statements) => ({
  why: 'Put this in a migration, so that your other databases get the outbox too:',
  text: sqlText(statements),
});

export const typeorm: SchemaTool = {
  name: 'TypeORM',
  isUsed: (project) => project.has({ packages: ['typeorm'], files: ['ormconfig.json'] }),
  model: () => [
    {
      why: 'TypeORM leaves tables without an entity alone, unless you set dropSchema. If you map the outbox, keep TypeORM from altering it:',
      text: "@Entity({ name: 'strandline_outbox', synchronize: false })",
    },
  ],
  migration,
  setting: () => [],
};

export const mikroOrm: SchemaTool = {
  name: 'MikroORM',
  isUsed: (project) =>
    project.has({
      packages: ['core', 'postgresql', 'mysql', 'mariadb'].map((name) => `@mikro-orm/${name}`),
      files: ['mikro-orm.config.ts', 'src/mikro-orm.config.ts', 'mikro-orm.config.js'],
    }),
  model: () => [],
  migration,
  setting: ({ flavour }) => [
    {
      why: "MikroORM would drop Strandline's tables, with their events and dead letters. Add this to its config:",
      text: `schemaGenerator: { ${flavour === 'postgres' ? `ignoreSchema: ['${DEAD_LETTER_SCHEMA}'], ` : ''}skipTables: [/^strandline_/] },`,
    },
  ],
};
