import { sqlText, type Project, type SchemaTool } from './tool.js';

/** With `@ignore`, the client neither writes nor reads the counter. */
const POSTGRES = `model StrandlineOutbox {
  id        String   @id @default(dbgenerated("gen_random_uuid()")) @db.Uuid
  seq       BigInt   @default(autoincrement()) @ignore
  key       String
  type      String
  payload   Json?    @db.Json
  headers   Json?    @db.Json
  createdAt DateTime @default(dbgenerated("clock_timestamp()")) @map("created_at") @db.Timestamptz(6)

  @@index([createdAt], map: "strandline_outbox_created_at")
  @@map("strandline_outbox")
}`;

/** Prisma compares a default's text with the server's, which it reads in parentheses. It does not compare collations. */
const MYSQL = `model StrandlineOutbox {
  id        String   @id @default(dbgenerated("(uuid())")) @db.Char(36)
  seq       BigInt   @unique(map: "seq") @default(autoincrement()) @ignore
  key       String   @db.VarChar(255)
  type      String   @db.VarChar(255)
  payload   Json?
  headers   Json?
  createdAt DateTime @default(dbgenerated("(utc_timestamp(6))")) @map("created_at") @db.DateTime(6)

  @@index([createdAt], map: "created_at")
  @@map("strandline_outbox")
}`;

const VERSION_8 = `model StrandlineOutbox {
  id        Uuid                   @id(map: "strandline_outbox_pkey") @default(sql\`gen_random_uuid()\`)
  seq       BigInt                 @default(autoincrement())
  key       String
  type      String
  payload   Json?
  headers   Json?
  createdAt DateTime(precision: 6) @default(sql\`clock_timestamp()\`) @map("created_at")

  @@index([createdAt], map: "strandline_outbox_created_at")
  @@map("strandline_outbox")
}`;

/** While a project has the clients of both, Prisma 7 still runs its migrations. */
function isVersion8(project: Project): boolean {
  if (project.has({ packages: ['@prisma/client'] })) return false;
  return project.has({ packages: ['@prisma/orm-postgres'] });
}

/**
 * The text of the datasource's `schemas`, or null. Prisma requires `@@schema` on every model if there is such a list, and refuses it
 * otherwise. The schema can be a folder of files, and a config can name its place.
 */
function listedSchemas(project: Project): string | null {
  const config = project.textOf(...project.find('prisma.config.*', '.config/prisma.*'), 'package.json');
  const named = /\bschema["']?\s*:\s*["'`]([^"'`]+)["'`]/.exec(config)?.[1];
  const found =
    named === undefined ? [] : project.find(named.endsWith('.prisma') ? named : `${named}/**/*.prisma`);
  const files = found.length > 0 ? found : project.find('schema.prisma', 'prisma/**/*.prisma');
  const text = project.textOf(...files).replaceAll(/(?<=^|\s)\/\/.*/gm, '');
  return /^\s*datasource\s[^}]*?\bschemas\s*=\s*(\[[^\]]*\])/m.exec(text)?.[1] ?? null;
}

/** Prisma 6 and 7. */
export const prisma: SchemaTool = {
  name: 'Prisma',
  isUsed: (project) =>
    !isVersion8(project) &&
    project.has({
      packages: ['prisma', '@prisma/client'],
      files: ['prisma/schema.prisma', 'schema.prisma', 'prisma.config.ts'],
    }),
  model({ flavour, schema }, project) {
    const why = 'Prisma drops a table that has no model. Add this one to schema.prisma';
    const listed = flavour === 'postgres' ? listedSchemas(project) : null;
    if (listed === null) return [{ why: `${why}:`, text: flavour === 'postgres' ? POSTGRES : MYSQL }];
    const name = JSON.stringify(schema);
    const unlisted = listed.includes(name) ? '' : `, and ${name} to the datasource's schemas`;
    return [{ why: `${why}${unlisted}:`, text: `${POSTGRES.slice(0, -1)}  @@schema(${name})\n}` }];
  },
  migration(statements) {
    const time = new Date().toISOString().replaceAll(/\D/g, '').slice(0, 14);
    return {
      why: `If you keep migrations, save this as prisma/migrations/${time}_strandline_outbox/migration.sql, and run prisma migrate deploy. Otherwise prisma migrate dev asks to reset the database.`,
      text: sqlText(statements),
    };
  },
  setting({ exposedTables }) {
    if (exposedTables.length === 0) return [];
    const names = exposedTables.map((name) => `'${name}'`).join(', ');
    return [
      {
        why: 'Prisma would drop the SQL store, with its dead letters. Add this to prisma.config.ts:',
        text: `experimental: { externalTables: true },\ntables: { external: [${names}] },`,
      },
    ];
  },
};

export const prisma8: SchemaTool = {
  name: 'Prisma 8',
  isUsed: isVersion8,
  model: () => [
    { why: 'Prisma drops a table that has no model. Add this one to your contract:', text: VERSION_8 },
  ],
  migration: () => ({
    why: 'If you keep migrations, plan the next one as usual. It skips a table that exists.',
    text: null,
  }),
  setting: () => [],
};
