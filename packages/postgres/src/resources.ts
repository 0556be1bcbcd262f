import {
  compareIdentities,
  type PipelineResource,
  type ResourcesRequest,
  type SourceIdentity,
  type SourceResources,
} from '@strandline/core';
import { codeOf, postgresErrorKind, postgresLiteral, quoteName } from '@strandline/sql';
import { readPublications, readPublishedTables } from './catalog/publication.js';
import { inspectServer } from './catalog/server.js';
import { readSlots, type SlotFacts } from './catalog/slot.js';
import { PostgresSourceError } from './config/errors.js';
import { withSession, type Connector } from './connection/connection.js';
import { slotInDatabase } from './continuity/environment.js';
import { checkOwner } from './continuity/identity.js';
import type { SessionRequest } from './continuity/session-request.js';

const UNDEFINED_OBJECT = '42704';

/** Finds the pipeline's slot and publication. It works even if they or the outbox table are missing or broken. */
export async function findResources(
  { connector, config, slot, publication }: SessionRequest,
  { identities, others }: ResourcesRequest,
): Promise<SourceResources> {
  return withSession(connector, async (sql) => {
    const { systemIdentifier: system, database } = await inspectServer(connector, sql);
    const slots = (await readSlots(sql)).filter(({ isInThisDatabase }) => isInThisDatabase);
    const own = slots.find(({ name }) => name === slot);
    const here = { source: 'postgres', system, database, slot } as const;
    for (const identity of identities) checkOwner({ identity, watermark: '' }, here, own !== undefined);
    const neighbours = others
      .filter(({ offset }) => compareIdentities(offset.identity, here, 'log') === 'same')
      .map(({ pipeline, offset }) => ({ pipeline, identity: offset.identity }));
    const publications = await readPublications(sql);
    const found = publications.find(({ name }) => name === publication);
    const resources: PipelineResource[] = [];
    const otherUser = neighbours.find(({ identity }) => identity['slot'] === slot);
    if (own !== undefined) resources.push(slotResource(connector, own, otherUser?.pipeline));
    if (found !== undefined) {
      // A slot that is named after another publication reads that one: Strandline names both after their pipeline.
      const slotsOf = (name: string): string[] => [
        name,
        slotInDatabase(name.replace(/^strandline_/, ''), database),
      ];
      const otherSlots = slots
        .filter((one) => one !== own && !one.temporary && one.plugin === 'pgoutput')
        .filter(
          (one) => !publications.some((other) => other !== found && slotsOf(other.name).includes(one.name)),
        );
      const statement = `drop publication if exists ${quoteName(publication)};`;
      // The publication that is named after a pipeline with several tables is expected to have them all.
      const hasOtherTables = found.allTables || (await readPublishedTables(sql, publication)).size > 1;
      const isWider = hasOtherTables && (config.outboxes.length === 0 || config.publication !== null);
      resources.push({
        name: `publication ${publication}`,
        shared: otherUser
          ? usedBy(otherUser.pipeline)
          : publicationUser({ oid: found.oid, isWider }, neighbours, otherSlots),
        statement,
        remove: () => run(connector, statement),
      });
    }
    return {
      resources,
      isSameLog: (identity) => compareIdentities(identity, here, 'log', 'slot') === 'same',
    };
  });
}

/** @param otherUser another pipeline whose offset names the slot */
function slotResource(
  connector: Connector,
  slot: SlotFacts,
  otherUser: string | undefined,
): PipelineResource {
  const { name, plugin, reader, retainedText: retained } = slot;
  if (otherUser === undefined && reader !== null) {
    throw new PostgresSourceError(
      'PG_SLOT_IN_USE',
      `The replication slot ${name} is being read by the server process ${String(reader.pid)}. Nothing was removed.`,
      'Stop every process of the pipeline first. After a crash, the server releases the slot within wal_sender_timeout.',
    );
  }
  const statement = `select pg_drop_replication_slot(${postgresLiteral(name)});`;
  const foreign =
    plugin === 'pgoutput' ? undefined : `it uses the plugin ${plugin ?? '?'}, so another program created it`;
  return {
    name: `replication slot ${name}`,
    detail: retained === null ? undefined : `retains ${retained} of WAL`,
    shared: otherUser === undefined ? foreign : usedBy(otherUser),
    statement,
    remove: () => run(connector, statement),
  };
}

/**
 * Why the publication may be shared. The server does not record which publication a slot reads, so any unexplained slot
 * counts as a user.
 */
function publicationUser(
  { oid, isWider }: { readonly oid: string; readonly isWider: boolean },
  neighbours: readonly { readonly pipeline: string; readonly identity: SourceIdentity }[],
  otherSlots: readonly SlotFacts[],
): string | undefined {
  const user = neighbours.find(({ identity }) => identity['publication'] === oid);
  if (user !== undefined) return usedBy(user.pipeline);
  if (isWider) return 'it also publishes other tables';
  const unknown = otherSlots.find(
    (slot) => !neighbours.some(({ identity }) => identity['slot'] === slot.name && 'publication' in identity),
  );
  return unknown && `the reader of the replication slot ${unknown.name} may use it`;
}

function usedBy(pipeline: string): string {
  return `the pipeline ${pipeline} uses it`;
}

function run(connector: Connector, statement: string): Promise<'removed' | 'denied'> {
  return withSession(connector, async (sql) => {
    try {
      await sql.query(statement);
    } catch (error) {
      if (postgresErrorKind(error) === 'privilege') return 'denied';
      if (codeOf(error) !== UNDEFINED_OBJECT) throw error;
    }
    return 'removed';
  });
}
