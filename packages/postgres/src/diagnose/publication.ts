import { answerOf, fail, pass, type Check, type Verdict } from '@strandline/core';
import { quoteName } from '@strandline/sql';
import {
  createPublicationStatement,
  publishGeneratedStatement,
  publishWithInserts,
  unpublishedColumns,
} from '../catalog/publication.js';
import { asOwner } from '../catalog/owners.js';
import { tableFacts } from '../catalog/table.js';
import type { PostgresFacts, PublicationState, TableState } from './facts.js';
import { createPublicationRemedy, publishTablesRemedy } from './statements.js';

/** Skips the check if the publication does not exist. The table is null if there is none. */
function ofPublication(
  judge: (publication: PublicationState, table: TableState | null, facts: PostgresFacts) => Verdict | null,
): (facts: PostgresFacts) => Verdict | null {
  return (facts) => {
    const publication = answerOf(facts.publication);
    return publication === null ? null : judge(publication, tableOf(facts), facts);
  };
}

export const PUBLICATION_CHECKS: readonly Check<PostgresFacts>[] = [
  {
    /** The publication exists, or the role may create it. */
    check: 'postgres-publication',
    why: 'The slot sends only the tables in the publication. A publication created after the slot does not cover the log that the slot has retained.',
    judge: publicationVerdict,
  },
  {
    /** The publication publishes inserts. */
    check: 'postgres-publication-inserts',
    why: 'Only published inserts become events.',
    judge: ofPublication((publication) => {
      const { name, inserts, owner } = publication;
      if (inserts) return pass('inserts are published');
      return fail(
        `${name} does not publish inserts`,
        asOwner(`alter publication ${quoteName(name)} set (${publishWithInserts(publication)});`, owner),
      );
    }),
  },
  {
    /** The publication contains the table, and publishes partitions under the root's name. */
    check: 'postgres-publication-table',
    why: 'Rows of a table outside the publication are not streamed.',
    judge: ofPublication(tableInPublication),
  },
  {
    /** The publication has no row filter, or `filtered` is set. */
    check: 'postgres-publication-rows',
    why: 'Rows excluded by a row filter are never delivered.',
    judge: ofPublication((publication, table, { config }) => {
      const filter = publication.entry?.filter ?? null;
      if (table === null || publication.entry === null) return null;
      if (filter !== null && config.filtered)
        return pass(`the row filter is allowed by the config: ${filter}`);
      return filter === null
        ? pass('no row filter')
        : fail(`${publication.name} filters the rows: ${filter}`, republishStatement(publication, table));
    }),
  },
  {
    /** The publication's column list has every mapped column. */
    check: 'postgres-publication-columns',
    why: "Columns missing from the publication's column list are not streamed.",
    judge: ofPublication((publication, table, { config }) => {
      const { outbox } = config;
      if (table === null || outbox === null || publication.entry === null) return null;
      const missing = unpublishedColumns(publication.entry, { table: tableFacts(table, outbox), outbox });
      if (missing.length === 0) return pass('every mapped column is published');
      const onlyGenerated = missing.every(({ isGenerated }) => isGenerated === true);
      return fail(
        `${publication.name} leaves out the mapped columns ${missing.map(({ name }) => name).join(', ')}`,
        onlyGenerated
          ? asOwner(publishGeneratedStatement(publication.name), publication.owner)
          : republishStatement(publication, table),
      );
    }),
  },
];

function tableOf({ table: asked }: PostgresFacts): TableState | null {
  const table = asked === null ? null : answerOf(asked);
  return table === 'missing' ? null : table;
}

function publicationVerdict(facts: PostgresFacts): Verdict {
  const { config, publicationName: name, offset, server } = facts;
  const found = answerOf(facts.publication);
  if (found !== null) return pass(`${name}${found.allTables ? ', for all tables' : ''}`);
  const table = tableOf(facts);
  const { outbox } = config;
  const tables = table === null || outbox === null ? [] : [{ table: tableFacts(table, outbox), outbox }];
  const create = createPublicationRemedy(
    createPublicationStatement(name, tables),
    table?.owner ?? server.databaseOwner,
    server,
  );
  const hasRun =
    offset !== null || ('answer' in facts.slots && facts.slots.answer.ours?.isInThisDatabase === true);
  if (hasRun) {
    return fail(
      `the publication ${name} does not exist, although the pipeline has run`,
      'Find out who dropped it: a new one does not cover the log that the slot has retained. Start the pipeline: it stops with an error that lists the ways to recover.',
    );
  }
  if (!config.create) return fail(`the publication ${name} does not exist, and create is false`, create);
  if (server.settings.get('default_transaction_read_only') === 'on')
    return fail(
      `the publication ${name} does not exist, and the sessions of ${server.role} are read-only`,
      create,
    );
  const isAllowed = server.isSuperuser || (server.mayCreate && (table?.isOwner ?? true));
  if (isAllowed) return pass(`the publication ${name} does not exist yet; the first start creates it`);
  return fail(
    `the publication ${name} does not exist, and ${server.role} may not create ` +
      'it: that needs CREATE on the database and ownership of the table',
    create,
  );
}

function tableInPublication(publication: PublicationState, table: TableState | null): Verdict | null {
  if (table === null) return null;
  const { name, entry, viaRoot, owner } = publication;
  if (entry !== null) return pass(`${table.name} is in the publication`);
  return table.kind === 'partitioned' && !viaRoot
    ? fail(
        `${name} publishes the partitions of ${table.name} under their own names`,
        asOwner(`alter publication ${quoteName(name)} set (publish_via_partition_root = true);`, owner),
      )
    : fail(`${table.name} is not in ${name}`, publishTablesRemedy(publication, [table], [table.owner]));
}

/** Drops and adds the table, because SET TABLE would remove the other tables. */
function republishStatement({ name, owner }: PublicationState, table: TableState): string {
  const { sqlName } = table;
  const alter = `alter publication ${quoteName(name)}`;
  return asOwner(
    `begin; ${alter} drop table ${sqlName}; ${alter} add table ${sqlName}; commit;`,
    owner,
    table.owner,
  );
}
