import {
  findingsOf,
  StrandlineError,
  type Check,
  type DiagnosisRequest,
  type Finding,
} from '@strandline/core';
import { DiagnosticQueries, type StartOutcome } from '@strandline/source-kit';
import { withSession } from '../connection/connection.js';
import { collectFacts, explainFailure } from './collect-facts.js';
import type { PostgresFacts } from './facts.js';
import { FAILOVER_CHECKS } from './failover.js';
import { diagnoseGrowth } from './growth.js';
import { attemptLog } from './log-attempts.js';
import { diagnoseOutboxes } from './outboxes.js';
import { diagnosePublicAccess } from './public-access.js';
import { PUBLICATION_CHECKS } from './publication.js';
import { attemptReads } from './read-attempts.js';
import { RETENTION_CHECKS } from './retention.js';
import { diagnoseRowOrder } from './row-order.js';
import { ADDRESS_CHECK, SERVER_CHECKS } from './server.js';
import { directAddress, serviceOfHost } from '../config/advice.js';
import { SLOT_CHECKS } from './slot.js';
import { TABLE_CHECKS } from './table.js';
import { VACUUM_CHECKS } from './vacuum.js';
import type { SessionRequest } from '../continuity/session-request.js';

/** Every check of a Postgres source, in the order of the report. */
export const POSTGRES_CHECKS: readonly Check<PostgresFacts>[] = [
  ...SERVER_CHECKS,
  ...TABLE_CHECKS,
  ...PUBLICATION_CHECKS,
  ...SLOT_CHECKS,
  ...FAILOVER_CHECKS,
  ...RETENTION_CHECKS,
  ...VACUUM_CHECKS,
];

/** Checks that the server meets the pipeline's requirements. Changes nothing. */
export async function diagnose(
  request: SessionRequest,
  asked: DiagnosisRequest,
  dryStart: () => Promise<StartOutcome>,
): Promise<readonly Finding[]> {
  try {
    return await withSession(request.connector, async (sql) => {
      const facts = await collectFacts(sql, request, asked, dryStart);
      // The other facts come from several servers, and their remedies would be wrong.
      if (facts.isBalanced) return findingsOf([ADDRESS_CHECK], facts);
      const outboxes = await diagnoseOutboxes(sql, request, facts);
      const { role } = facts.server;
      const queries = new DiagnosticQueries((error) => explainFailure(error, role, request.connector.target));
      return [
        ...findingsOf(POSTGRES_CHECKS, facts),
        ...outboxes,
        ...(await diagnoseRowOrder(sql, facts, queries)),
        ...(await diagnosePublicAccess(sql, request, facts, queries)),
        ...(await attemptLog(sql, request, { ...asked, facts }, queries)),
        ...(await attemptReads(sql, request, { ...asked, facts }, queries)),
        ...(await diagnoseGrowth(sql, { ...asked, facts }, queries)),
      ];
    });
  } catch (error) {
    if (error instanceof StrandlineError && error.code === 'PG_POOLER')
      return [behindPooler(request, error as StrandlineError)];
    throw error;
  }
}

function behindPooler({ config }: SessionRequest, error: StrandlineError): Finding {
  const host = config.connection.options.host ?? '';
  return {
    check: 'postgres-pooler',
    result: 'fail',
    found: error.message.slice(0, error.message.length - error.remedy.length).trim(),
    why: 'Logical replication needs a direct connection to the server for as long as the pipeline runs.',
    remedy: directAddress(serviceOfHost(host)),
  };
}
