import { prettyFactory } from 'pino-pretty';
import { printable, printableLines } from './text.js';

/** Printed below the line, in this order, because they are prose. */
const BLOCKS = ['err', 'error', 'remedy'];

/** The frames of Strandline and Node, which are most of a handler's stack. */
const INTERNAL = /strandline[\\/]dist[\\/]|[ (]node:/;

const pretty = prettyFactory({
  // The queue in front of stderr escapes every control sequence, which is what keeps a key from sending one.
  colorize: false,
  singleLine: true,
  translateTime: 'SYS:HH:MM:ss',
  ignore: ['pid', 'hostname', 'name', 'pipeline', 'commands', ...BLOCKS].join(','),
  messageFormat: ({ pipeline, msg = '' }) =>
    printable(typeof pipeline === 'string' ? `${pipeline}: ${textOf(msg)}` : textOf(msg)),
});

/** Turns a line of pino into text for a person. Any other text, such as the error that ends a command, stays as it is. */
export function readable(text: string): string {
  if (!text.startsWith('{"level":')) return text;
  try {
    const entry = JSON.parse(text) as Record<string, unknown>;
    const blocks = BLOCKS.flatMap((name) => (name in entry ? blockOf(entry[name]) : []));
    // The message of one of our errors ends with its remedy.
    const lines = blocks
      .filter((block, index) => index === 0 || !blocks[0]?.includes(block))
      .flatMap(printableLines);
    return `${pretty(entry).trimEnd()}\n${lines.map((line) => `    ${line}\n`).join('')}`;
  } catch {
    // A handler can log any fields, and a line is better ugly than lost.
    return text;
  }
}

/** pino appends the causes to the message, and also lists them in the stack. The stack of a repeated error is empty. */
function blockOf(value: unknown): string {
  const { type, code, message, stack, aggregateErrors, errors } = (value ?? {}) as Record<string, unknown>;
  if (typeof message !== 'string') return textOf(value);
  const name = [type, code].filter((part) => part !== undefined).map(textOf);
  const frames = typeof stack === 'string' ? (stack.match(/^(?: +at |caused by: \S).*/gm) ?? []) : [];
  const cause = /^caused by: [^:\n]*: (.+)/m.exec(textOf(stack ?? ''))?.[1];
  const end = cause === undefined ? -1 : message.lastIndexOf(`: ${cause}`);
  const members = [aggregateErrors ?? errors ?? []].flat().map(blockOf);
  return [
    `${name.join(' ') || 'Error'}: ${end > 0 ? message.slice(0, end) : message}`,
    ...frames.filter((line) => !INTERNAL.test(line)),
    ...members,
  ].join('\n');
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}
