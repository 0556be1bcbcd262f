/** The remedy for any gap that the binlog cannot fill. */
export const RESNAPSHOT =
  "To deliver all rows that are still in the table again, run `strandline offsets reset` if the pipeline has an offset, and start once with start: 'snapshot'.";

/** For a gap in the log. A repair needs history, and a finished start snapshot. */
export const RECOVER = `If the pipeline keeps history, run \`strandline verify --repair\` and then start it: only the missing rows are delivered. ${RESNAPSHOT}`;

/** Galera numbers the GTIDs of its own domain alike on all nodes, and a node's local transactions must stay out of it. */
export const SHARE_GTIDS =
  'To let any node continue a position, start all nodes with wsrep_gtid_mode = ON, log_slave_updates = ON, the same wsrep_gtid_domain_id, and a gtid_domain_id of their own.';

export const LOG_OTHER_NODES = 'Start every Galera node with log_slave_updates = ON.';

/** The command that moves the offset to a position, `earliest` or `now`. */
export function setOffset(position: string): string {
  return `\`strandline offsets set '${position}'\``;
}

/** A sentence to append to the description of a gap. */
export function completeUpTo(position = ''): string {
  return position === '' ? '' : ` The last position known to be complete is '${position}'.`;
}
