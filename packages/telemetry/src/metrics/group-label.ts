import { randomUUID } from 'node:crypto';
import { hashedKey, internalsOf, type Pipeline } from '@strandline/pipeline';

/** What could act on a terminal, or has no UTF-8 form. A backslash before `u` too, so that no two names get one label. */
const ESCAPED = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}]|\\(?=u)/gu;

/** With `logKeys: 'none'`, nobody may be able to confirm a guessed name by hashing it. */
const PROCESS_SECRET = randomUUID();

/** Metrics need no token, so their labels show no more of a group's name than the log does. */
export function groupLabelOf(pipeline: Pipeline): (group: string) => string {
  const logKeys = internalsOf(pipeline)?.options.logKeys ?? 'plain';
  if (logKeys === 'plain')
    return (group) =>
      group.replaceAll(ESCAPED, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
  const secret =
    typeof logKeys === 'object' ? logKeys.secret : { hashed: pipeline.name, none: PROCESS_SECRET }[logKeys];
  return (group) => group && hashedKey(group, secret);
}
