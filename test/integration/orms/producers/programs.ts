import { copyFile, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import {
  activeRecordTool,
  buildGoModule,
  buildJavaDatabaseProgram,
  phpDatabasesTool,
  pythonOrmsTool,
  type Tool,
} from '@strandline/servers';

/**
 * The least that an application has around a snippet. Its arguments are the kind of database, the host, port, database, user
 * and password. Each line of its input has a payload and headers as JSON, with a tab between them. For each line it runs the
 * snippet on order 42 and prints `committed`. An error ends it.
 */
export interface Program {
  /** As the page names it. */
  readonly library: string;
  readonly runtime: string;
  /** In `programs`. The snippet replaces its comment `SNIPPET`. */
  readonly file: string;
  readonly build: (source: string) => Promise<Tool>;
}

const TEMPLATES = path.join(import.meta.dirname, 'programs');

function script(interpreter: () => Promise<Tool>): Program['build'] {
  return async (source) => {
    const tool = await interpreter();
    return { env: tool.env, program: (args) => tool.program([source, ...args]) };
  };
}

async function buildGo(source: string): Promise<Tool> {
  const folder = path.dirname(source);
  for (const file of ['go.mod', 'go.sum'])
    await copyFile(path.join(TEMPLATES, file), path.join(folder, file));
  return buildGoModule(folder);
}

const python = { runtime: 'Python', build: script(pythonOrmsTool) };
const go = { runtime: 'Go', build: buildGo };
const java = { runtime: 'Java', build: buildJavaDatabaseProgram };
const php = { runtime: 'PHP 8.2', build: script(phpDatabasesTool) };

export const PROGRAMS: readonly Program[] = [
  { library: 'psycopg', file: 'with_psycopg.py', ...python },
  { library: 'SQLAlchemy', file: 'with_sqlalchemy.py', ...python },
  { library: 'Django', file: 'with_django.py', ...python },
  { library: 'pgx', file: 'pgx.go', ...go },
  { library: 'database/sql', file: 'database-sql.go', ...go },
  { library: 'JDBC', file: 'Jdbc.java', ...java },
  { library: 'Spring', file: 'Spring.java', ...java },
  { library: 'PDO', file: 'pdo.php', ...php },
  { library: 'Laravel', file: 'laravel.php', ...php },
  ...(['3.1', '3.3'] as const).map((ruby) => ({
    library: 'Active Record',
    file: 'active-record.rb',
    runtime: `Ruby ${ruby}`,
    build: script(() => activeRecordTool(ruby)),
  })),
];

/** Writes the program with this code into the folder, and builds it there. */
export async function paste(code: string, { file, build }: Program, folder: string): Promise<Tool> {
  const template = await readFile(path.join(TEMPLATES, file), 'utf8');
  const source = path.join(folder, file);
  await writeFile(
    source,
    template.replace(/^([ \t]*)(?:#|\/\/) SNIPPET$/m, (_, indent: string) => code.replaceAll(/^/gm, indent)),
  );
  return build(source);
}
