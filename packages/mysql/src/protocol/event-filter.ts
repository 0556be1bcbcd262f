import { EVENT_TYPES } from './binlog-events.js';
import { tableIdOf, TableNames } from './table-maps.js';

/** Row events, in their first and second format, plain and compressed (sql/log_event.h). */
const INSERTS = new Set([23, 30, 166, 169]);
const UPDATES_AND_DELETES = new Set([24, 25, 31, 32, 39, 167, 168, 170, 171]);

/**
 * Recognises the events that cannot add an outbox row: the table maps and inserts of other tables, and all updates and
 * deletes. They are most of a production log, and zongji builds several objects for each before it drops one.
 */
export class BinlogEventFilter {
  readonly #maps: Record<number, unknown>;
  readonly #wants: (schema: string, table: string) => boolean;
  readonly #names = new TableNames();

  /** @param maps zongji's table maps by table id, which holds only the wanted tables */
  constructor(maps: Record<number, unknown>, wants: (schema: string, table: string) => boolean) {
    this.#maps = maps;
    this.#wants = wants;
  }

  /** Whether the event of this type, whose body starts at `body`, can be dropped unread. */
  drops(type: number, bytes: Buffer, body: number): boolean {
    if (type !== EVENT_TYPES.tableMap)
      return INSERTS.has(type) ? !(tableIdOf(bytes, body) in this.#maps) : UPDATES_AND_DELETES.has(type);
    const { schema, table } = this.#names.of(bytes, body);
    if (this.#wants(schema, table)) return false;
    // The id may have been the outbox's before a restart or DDL.
    const id = tableIdOf(bytes, body);
    if (id in this.#maps) Reflect.deleteProperty(this.#maps, id);
    return true;
  }
}
