import type { MigrationReport } from '@strandline/core';
import type { Command } from 'commander';
import { withJson, withPipeline, type PipelineFlags } from '../command-kit/options.js';
import type { CommandRunner } from '../command-kit/runner.js';
import { verbatim } from '../output/escaping.js';
import { written } from '../output/streams.js';
import { json } from '../output/text.js';

interface MigrateOptions extends PipelineFlags {
  readonly apply?: true;
}

const HELP = `
A pipeline creates and upgrades the tables of its SQL store when it starts. If its role has no DDL rights, pipe the output of
this command into psql or mysql as a privileged user. Without --apply nothing is changed.

Exit codes:
  0    printed, applied, or already up to date
  1    failed, or the tables belong to a newer release
  2    invalid arguments or config
`;

export function addMigrate(program: Command, runner: CommandRunner): void {
  withJson(withPipeline(program.command('migrate')))
    .description('print the SQL that creates or upgrades the tables of the SQL store')
    .option('--apply', 'run the migrations instead of printing them')
    .addHelpText('after', HELP)
    .action((options: MigrateOptions) => {
      /** By a script, the first pipeline that needs it. Pipelines usually share their tables, and a script must run only once. */
      const printed = new Map<string, string>();
      return runner.run(options, { keepLogLevel: true }, async ({ pipeline, streams }, [{ deadLetters }]) => {
        const apply = options.apply === true;
        const report = (await deadLetters?.migrate({ apply })) ?? null;
        const applied = apply && report !== null && report.sql !== '';
        if (options.json === true) return written(streams.stdout, json({ pipeline, applied, ...report }));
        const text = textOf(report, applied);
        const first = printed.getOrInsert(text, pipeline);
        return written(
          verbatim(streams.stdout),
          first === pipeline ? `${text}\n` : `-- The same as for ${first}.\n`,
        );
      });
    });
}

/** Always valid SQL, so that a deployment can pipe it into a client unconditionally. */
function textOf(report: MigrationReport | null, applied: boolean): string {
  if (report === null) return '-- This pipeline has no tables to migrate.';
  const groups = report.groups ?? [{ name: 'dead-letter', ...report }];
  const lines = groups.map(({ name, to, sql, conversion }) => {
    if (conversion !== undefined) return `-- The ${name} tables need no SQL. ${conversion}`;
    if (sql === '') return `-- The ${name} tables are up to date (version ${String(to)}).`;
    return applied ? `-- Migrated the ${name} tables to version ${String(to)}.` : sql;
  });
  return lines.join('\n');
}
