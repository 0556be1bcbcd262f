import { PAYLOAD_END, PAYLOAD_START, type PayloadType } from '../payload.js';

/** The name that the set-up is run for. All readers of a backlog share its publication. */
export const SETUP_NAME = 'bench';
export const PUBLICATION = `strandline_${SETUP_NAME}`;

const COLUMN_TYPES: Readonly<Record<PayloadType, string>> = { text: 'text', json: 'jsonb' };

/** Stored as it is: of a payload that compresses well the log would have little, and no reader could show how it bears a large one. */
export function createOutbox(payload: PayloadType): string {
  return `
    create table outbox (
      id bigint generated always as identity primary key,
      key bigint not null,
      type text not null,
      payload ${COLUMN_TYPES[payload]} not null
    );
    alter table outbox alter payload set storage external`;
}

/** The payload as an SQL expression. */
export function payloadSql(ordinal: string, type: PayloadType): string {
  return `('${PAYLOAD_START}' || ${ordinal} || '${PAYLOAD_END}')::${COLUMN_TYPES[type]}`;
}
