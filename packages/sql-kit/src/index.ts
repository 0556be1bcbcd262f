export {
  backquoteName,
  backquoteTable,
  mysqlLiteral,
  postgresLiteral,
  quoteName,
  quoteTable,
} from './quote.js';
export type { QualifiedName } from './quote.js';
