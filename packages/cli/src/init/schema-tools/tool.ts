import type { ServerKind } from '@strandline/source-kit/setup';

/** Something to add to the application's project. */
export interface Advice {
  /** What it is for, and where it belongs. */
  readonly why: string;
  /** Ready to paste; null if `why` says it all. */
  readonly text: string | null;
}

/** Where the outbox and the SQL store are. */
export interface Layout {
  readonly flavour: ServerKind;
  /** The outbox's. */
  readonly schema: string;
  /** The tables of the SQL store, if they are among the application's. Otherwise empty. */
  readonly exposedTables: readonly string[];
}

/** The application's project in the working directory. */
export interface Project {
  /** Whether its manifest lists one of these packages, or it has one of these files. */
  has(signs: { readonly packages?: readonly string[]; readonly files?: readonly string[] }): boolean;
  /** Of an npm package: the one that is installed, or else the one in package.json. Null if neither says. */
  majorVersionOf(name: string): number | null;
  /** The text of these files. Those that are missing or unreadable count as empty. */
  textOf(...files: readonly string[]): string;
  /** The paths that match these glob patterns. */
  find(...patterns: readonly string[]): string[];
}

/** A program that makes a database fit the application's models, and so may drop tables for which it has none. */
export interface SchemaTool {
  readonly name: string;
  isUsed(project: Project): boolean;
  /** Declares the standard outbox, so that the tool finds nothing to change. */
  model(layout: Layout, project: Project): readonly Advice[];
  /**
   * For a team that keeps migrations, after `init` has created the outbox in one database. The migration that adds the
   * table to the others must not fail in that one.
   *
   * @param statements create the table if it is missing
   */
  migration(statements: readonly string[]): Advice;
  /** Keeps the tool away from the SQL store. */
  setting(layout: Layout, project: Project): readonly Advice[];
}

/** The statements as a file of SQL. */
export function sqlText(statements: readonly string[]): string {
  return statements.join('\n');
}
