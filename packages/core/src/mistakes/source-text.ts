import { EVENT_FIELDS } from './reads.js';

const COMMENT_OR_STRING = /\/\/.*|\/\*[^]*?\*\/|'(?:\\.|[^'\\\n])*'|"(?:\\.|[^"\\\n])*"/g;

/** The parameters of a function, a method or an arrow function, if none has a default value. */
const HEAD = /^(?:async\s+)?([\w$]+)\s*=>|^[\w$\s]*\(([\w$\s,{}:]*)\)\s*(?:=>)?/;

/** The first token after which code may be skipped. The condition of the first `if` or loop always runs. */
const BRANCH = /[?/]|&&|\|\||=>|\b(?:try|class|do)\b|\)\s*\{|\)(?<=\b(?:if|for|while)\b[^)]*\))/;

/**
 * Whether the text of a function shows that no call can return without having read its input, as in
 * `async (event) => { await save(event.id); … }`. Observing such a function could flag nothing.
 *
 * The answer is false in every doubt. In `try { await saveAll(event) } catch { log(event.id) }`, the read may never happen.
 */
export function alwaysReadsInput(handler: object, inputAt: number, isBatch: boolean): boolean {
  const text = Function.prototype.toString.call(handler).replaceAll(COMMENT_OR_STRING, ' ');
  const head = HEAD.exec(text);
  const parameter = (head?.[1] ?? head?.[2])?.match(/\{[^]*\}|[\w$]+/g)?.[inputAt];
  if (head === null || parameter === undefined) return false;
  const isMember = (name: string): boolean =>
    isBatch ? Object.hasOwn(Array.prototype, name) : EVENT_FIELDS.has(name);
  if (parameter.startsWith('{')) return isMember(/\w+/.exec(parameter)?.[0] ?? '');
  const [certain = ''] = text.slice(head[0].length).split(BRANCH, 1);
  const uses = certain.matchAll(/(\bof\s+)?(?<![\w$.#])([\w$]+)(?:\.([\w$]+)|(\[\d))?/g);
  return [...uses].some(
    ([, loop, name, member, index]) =>
      name === parameter &&
      (member === undefined ? isBatch && (loop ?? index) !== undefined : isMember(member)),
  );
}
