/** The application's other tables, in SQL that all three databases accept. */
export const OTHER_TABLES: readonly string[] = [
  'create table orders (id bigint primary key, note varchar(200) not null)',
  'create table order_lines (order_id bigint, line int, note varchar(200) not null, primary key (order_id, line))',
  'create table totals (id int primary key, orders bigint not null)',
  'insert into totals values (1, 0)',
];

const TRANSACTIONS = 11;
const LINES = 7;

/**
 * Statements of a procedure that write 99 rows to those tables: 11 transactions, each with an order, 7 lines and an update.
 * They number their orders by the procedure's variable `lowest`.
 */
export function otherTraffic(begin: string): string {
  return Array.from({ length: TRANSACTIONS }, (_, index) => {
    const id = `lowest * ${String(TRANSACTIONS)} + ${String(index)}`;
    const lines = Array.from(
      { length: LINES },
      (_line, line) => `(${id}, ${String(line)}, repeat('x', 100))`,
    );
    return `${begin}
      insert into orders values (${id}, repeat('x', 100));
      insert into order_lines values ${lines.join(', ')};
      update totals set orders = orders + 1 where id = 1;
      commit;`;
  }).join('\n');
}
