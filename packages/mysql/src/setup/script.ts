import { outboxTableSteps, tablesOf, type Choice, type Script } from '@strandline/source-kit/setup';
import { backquoteName, backquoteTable } from '@strandline/sql';
import type { Needs, SetupServer } from './needs.js';
import type { Placement } from './placement.js';
import { objectSteps } from './plan.js';

/** `Database.script`: the plan for a user that has no grants. A grant on a bare table name applies to the session's database. */
export function script(server: SetupServer, needs: Needs, choice: Choice, placement: Placement): Script {
  const own = placement.own && { ...placement.own, exists: false };
  const local = tablesOf(choice).filter(({ schema }) => schema === server.database);
  const steps = [
    ...(choice.create ? outboxTableSteps(server.flavour, choice.table) : []),
    ...objectSteps(server, { ...needs, hasAccount: true, grants: null }, choice, { ...placement, own }),
  ].map((step) => ({
    ...step,
    text: local.reduce(
      (text, table) => text.replace(backquoteTable(table), () => backquoteName(table.name)),
      step.text,
    ),
  }));
  const here = steps.filter(({ text }) => /^create database |`\.[`*]/.test(text));
  return { anywhere: steps.filter((step) => !here.includes(step)), here };
}
