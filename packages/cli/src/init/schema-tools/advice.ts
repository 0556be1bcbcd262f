/*
 * A schema tool makes the database fit the application's models, so it drops our tables, with undelivered events and dead
 * letters, unless it has a model for them or is told to leave them. `init` prints what to add, and edits none of the user's files.
 */
import { createsOutbox, isStandardOutbox, OUTBOX_TABLE, outboxMigration } from '@strandline/source-kit/setup';
import { printableSql, quoteTable, revokePublic } from '@strandline/sql';
import type { InitPlan } from '../plan.js';
import { django } from './django.js';
import { drizzle } from './drizzle.js';
import { prisma, prisma8 } from './prisma.js';
import { projectIn } from './project.js';
import { sqlalchemy } from './sqlalchemy.js';
import type { Advice, Layout, Project } from './tool.js';
import { mikroOrm, typeorm } from './without-model.js';

const SCHEMA_TOOLS = [prisma, prisma8, drizzle, typeorm, mikroOrm, django, sqlalchemy] as const;

export interface SchemaAdvice extends Advice {
  /** Null if it concerns no known tool. */
  readonly tool: string | null;
}

/** `new` is the standard outbox that `init` is to create, and `standard` one that exists. */
type OutboxKind = 'new' | 'standard' | 'other';

const WITHOUT_TOOL: SchemaAdvice = {
  tool: null,
  why: "The table strandline_outbox belongs in your application's migrations, or a schema tool may drop it with its undelivered events. Its writers must leave seq to the database, because a repair sorts by it. See docs/guides/schema-tools.md.",
  text: null,
};

/** For the project in the working directory. */
export function applicationAdvice(
  plan: Pick<InitPlan, 'survey' | 'decision' | 'store' | 'steps' | 'accessNotes'>,
): SchemaAdvice[] {
  const { survey, decision, store, steps, accessNotes } = plan;
  const { choice } = decision;
  const isNew = steps.some(createsOutbox);
  const layout = {
    flavour: survey.flavour,
    schema: choice.table.schema,
    exposedTables: store.exposedTables ?? [],
  };
  return [
    ...schemaAdvice(
      projectIn(process.cwd()),
      layout,
      isNew ? 'new' : isStandardOutbox(choice) ? 'standard' : 'other',
    ),
    ...accessNotes.map((why) => ({ tool: null, why, text: null })),
  ];
}

export function schemaAdvice(project: Project, layout: Layout, outbox: OutboxKind): SchemaAdvice[] {
  const tools = SCHEMA_TOOLS.filter((tool) => tool.isUsed(project));
  if (tools.length === 0) return outbox === 'new' ? [WITHOUT_TOOL] : [];
  // A migration runs in other databases, and a schema on MySQL is the database.
  const schema = layout.flavour === 'postgres' && layout.schema !== 'public' ? layout.schema : null;
  const statements = outboxMigration(layout.flavour, { schema, name: OUTBOX_TABLE });
  return tools.flatMap((tool) => {
    const model = outbox === 'other' ? [] : tool.model(layout, project);
    return [
      ...model,
      ...(model.length > 0 && layout.flavour === 'postgres' ? [revokeAdvice(schema)] : []),
      ...(outbox === 'new' ? [tool.migration(statements)] : []),
      ...tool.setting(layout, project),
    ].map((advice) => ({ tool: tool.name, ...advice }));
  });
}

export function revokeAdvice(schema: string | null): Advice {
  return {
    why: "A table that is created from a model can inherit privileges for public roles, such as Supabase's anon. Run this in the migration that creates it, or directly after a push:",
    text: printableSql(`${revokePublic(quoteTable({ schema, name: OUTBOX_TABLE }))};`),
  };
}
