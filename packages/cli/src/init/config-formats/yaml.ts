import { invariant } from '@strandline/core';
import { isList, option, type ConfigFormat, type Line, type Value } from './outline.js';

export const YAML: ConfigFormat = { write: (lines) => linesText(lines, ''), valueText };

/** Text that needs no quotes, also inside `{ … }`. Other YAML tools read the file too, and those of YAML 1.1 take `no` for false. */
const PLAIN = /^(?!(?:null|true|false|y|n|yes|no|on|off)$)(?:[a-z_]|\.{0,2}\/)[\w./-]*$/i;
/** Characters that single quotes cannot hold, and the start of an environment reference. */
const ESCAPED = /[\u0000-\u001f\u007f-\u009f\u2028\u2029\ufeff\ufffe\uffff]|\$(?=\{)/g;
/** A NATS subject that has no reference but the relay's placeholders, which the loader leaves alone. */
const SUBJECT = /^(?:[\w.-]|\$\{(?:key|type|partition)\})*$/;

function linesText(lines: readonly Line[], indent: string): string {
  return lines.map((line) => lineText(line, indent)).join('');
}

function lineText(line: Line, indent: string): string {
  if (line.kind === 'blank') return '\n';
  if (line.kind === 'comment') return `${indent}# ${line.text}\n`;
  const { name, value, isOff } = line;
  const lines = linesOf(value);
  if (lines !== null) return `${indent}${name}:\n${linesText(lines, `${indent}  `)}`;
  const isSubject = name === 'subject' && typeof value === 'string' && SUBJECT.test(value);
  return `${indent}${isOff ? '# ' : ''}${name}: ${isSubject ? `'${value}'` : valueText(value)}\n`;
}

/**
 * The lines of a value that takes several; null for any other. A component's options get a line each, so that another is easy to add,
 * and because other YAML tools refuse a reference inside `{ … }`.
 */
function linesOf(value: Value): readonly Line[] | null {
  if (typeof value !== 'object' || isList(value)) return null;
  if (value.kind === 'block') return value.lines;
  if (value.kind !== 'component') return null;
  const { choice, options } = value;
  const lines =
    options.kind === 'block'
      ? options.lines
      : Object.entries(options.fields).map(([name, one]) => option(name, one));
  return choice === null ? lines : [option(choice, { kind: 'block', lines })];
}

function valueText(value: Value, isNested = false): string {
  const inner = (one: Value): string => valueText(one, true);
  if (typeof value === 'string') return stringText(value);
  if (typeof value !== 'object') return String(value);
  if (isList(value)) return `[${value.map(inner).join(', ')}]`;
  if (value.kind === 'variable') return isNested ? `'\${${value.name}}'` : `\${${value.name}}`;
  invariant(value.kind === 'inline', 'YAML has no code, and its blocks are not inside a line');
  return `{ ${Object.entries(value.fields)
    .map(([name, one]) => `${name}: ${inner(one)}`)
    .join(', ')} }`;
}

function stringText(value: string): string {
  if (PLAIN.test(value)) return value;
  if (value.search(ESCAPED) < 0) return `'${value.replaceAll("'", "''")}'`;
  const escape = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `"${value.replaceAll(/["\\]/g, '\\$&').replaceAll(ESCAPED, escape)}"`;
}
