export { Cluster } from '@strandline/test-kit';

/** Transactional WAL without an event. */
export const filler = (kilobytes: number): string =>
  `select pg_logical_emit_message(true, 'other', repeat('x', ${String(kilobytes)} * 1024))`;
