import { outboxTableSteps, type Choice, type Script, type Step } from '@strandline/source-kit/setup';
import { doBlock, printableSql, quoteName, quoteTable } from '@strandline/sql';
import type pg from 'pg';
import { existsWithoutIndex } from '../catalog/keys.js';
import { publicationOf, type Needs } from './needs.js';
import { plan } from './plan.js';
import type { SetupServer } from './server.js';

const OWNER = { name: '', login: '', isSession: true, isGrantable: true, mayCreate: true };
const ROOM = { used: 0, max: Infinity };

/**
 * The statements for the standard outbox. If this database has the table without our index, as it does a partitioned one, the index is left
 * out, because building it would block the application's writes.
 */
export async function creationSteps(sql: pg.Client, { create, table }: Choice): Promise<Step[]> {
  if (!create) return [];
  const lacksIndex = await existsWithoutIndex(sql, table, `${table.name}_created_at`);
  const steps = outboxTableSteps('postgres', table);
  return lacksIndex ? steps.slice(0, 1) : steps;
}

/**
 * `Database.script`: the plan for a database that has only the application's tables and the role. A migration runs in many databases, and again
 * after a tool has dropped the application's schema, which leaves our schema and an empty publication. So each statement can be repeated.
 */
export function script(server: SetupServer, needs: Needs, choice: Choice, creation: readonly Step[]): Script {
  const steps = plan(
    { ...server, walLevel: 'logical', slots: ROOM, senders: ROOM, mayCreateInDatabase: true },
    {
      role: {
        mayLogIn: true,
        mayReplicate: true,
        hasRdsReplication: true,
        isAdministered: true,
        seesActivity: true,
      },
      mayConnect: false,
      mayReadLargeObjects: false,
      tables: needs.tables.map((table) => ({
        ...table,
        ...{ owner: OWNER, mayUseSchema: false, maySelect: false, mayDelete: false, isPublished: false },
      })),
      publication: null,
      hasSlot: false,
      store: null,
      dumpRoles: [],
      // It is built concurrently, which a migration's transaction does not allow.
      unindexed: [],
    },
    { ...choice, create: false },
  );
  const publication = printableSql(quoteName(publicationOf(choice)));
  const additions = needs.tables.map((table) =>
    printableSql(`alter publication ${publication} add table ${quoteTable(table)};`),
  );
  const repeatable = (step: Step): Step[] => {
    const { text } = step;
    if (!/^create (publication|policy) /.test(text))
      return [{ ...step, text: text.replace(/^create schema /, '$&if not exists ') }];
    return [text, ...(text.startsWith(`create publication ${publication} for table `) ? additions : [])].map(
      (one) => ({
        ...step,
        text: `${doBlock(`begin ${one} exception when duplicate_object then null; end`)};`,
      }),
    );
  };
  const isNamed = ({ text }: Step): boolean => text.startsWith('grant connect on database ');
  return {
    anywhere: [...creation, ...steps.filter((step) => !isNamed(step)).flatMap(repeatable)],
    here: steps.filter(isNamed),
  };
}
