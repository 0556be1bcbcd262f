import type { z } from '@hono/zod-openapi';
import { AdminError } from '../errors.js';

type Issue = z.core.$ZodIssue;

/** The beginnings of the validator's own messages. Any other is one of ours, and is kept. */
const RAW = /^(?:Too small|Too big|Invalid|Unrecognized)\b/;
const UNITS: Readonly<Record<string, string>> = { string: ' characters', array: ' entries' };

/** Names the invalid fields and the rules they break, without echoing the values. The console shows this to people. */
export function invalidRequest(issues: readonly Issue[]): AdminError {
  const messages = issues.slice(0, 5).map((issue) => inWords(issue, []));
  return new AdminError(
    'ADMIN_REQUEST',
    `Invalid request: ${messages.join('; ')}.`,
    'Fill in or correct that field, and try again. /api/v1/openapi.json describes all fields.',
  );
}

function inWords(issue: Issue, within: readonly PropertyKey[]): string {
  const path = [...within, ...issue.path];
  if (issue.code === 'invalid_union') {
    // The alternative that was meant has the right type, and fails only for its content.
    const meant = issue.errors.find((all) => all.every(isOfContent));
    if (meant?.[0] !== undefined) return inWords(meant[0], path);
  }
  const field = path.map(String).join('.') || 'the body';
  return RAW.test(issue.message) ? `${field} ${ruleOf(issue)}` : `${field}: ${issue.message}`;
}

function isOfContent(issue: Issue): boolean {
  if (issue.code === 'invalid_union') return issue.errors.some((all) => all.every(isOfContent));
  return issue.code === 'too_small' || issue.code === 'too_big';
}

function ruleOf(issue: Issue): string {
  if (issue.code === 'too_small')
    return issue.origin in UNITS && issue.minimum === 1
      ? 'is empty'
      : `must ${issue.origin in UNITS ? 'have' : 'be'} at least ${String(issue.minimum)}${UNITS[issue.origin] ?? ''}`;
  if (issue.code === 'too_big')
    return `must ${issue.origin in UNITS ? 'have' : 'be'} at most ${String(issue.maximum)}${UNITS[issue.origin] ?? ''}`;
  if (issue.code === 'invalid_type')
    return issue.message.endsWith('undefined') ? 'is missing' : `must be of the type ${issue.expected}`;
  if (issue.code === 'invalid_value') return `must be ${issue.values.map(String).join(' or ')}`;
  if (issue.code === 'unrecognized_keys') return `has an unknown field: ${issue.keys.join(', ')}`;
  return 'has the wrong form';
}
