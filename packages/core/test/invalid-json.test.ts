import { describe, expect, it } from 'vitest';
import { recordOf, restoreEvent } from '../src/events/event-record.js';
import { isPermanent, withoutEventText } from '../src/events/invalid-json.js';
import { readThrown } from '../src/errors/thrown.js';
import { event } from './fixtures.js';

const invalid = restoreEvent({
  ...recordOf(event('a', 1)),
  payloadFormat: 'json',
  payloadText: 'pin=4711',
  headersText: 'token=4711',
});

function thrownBy(work: () => unknown): unknown {
  try {
    return work();
  } catch (error) {
    return error;
  }
}

describe('invalid JSON in an event', () => {
  it.each([
    ['event.payload', () => invalid.payload],
    ['event.headers', () => invalid.headers],
    ['JSON.stringify(event)', () => JSON.stringify(invalid)],
    ['JSON.parse(event.payloadText)', () => JSON.parse(invalid.payloadText ?? '') as unknown],
    ['JSON.parse(event.headersText)', () => JSON.parse(invalid.headersText ?? '') as unknown],
  ])('makes %s fail permanently, without quoting it', (_, read) => {
    const error = withoutEventText(thrownBy(read), [event('a', 0), invalid]);
    expect(error).toBeInstanceOf(SyntaxError);
    expect(isPermanent(error)).toBe(true);
    expect(readThrown(error)).toMatchObject({ code: 'EVENT_JSON', cause: undefined });
    expect(readThrown(error).stack).not.toContain('4711');
  });

  it("is not blamed for a handler's failure to parse something else", () => {
    const error = thrownBy(() => JSON.parse('<html>'));
    expect(withoutEventText(error, [invalid])).toBe(error);
    expect(isPermanent(error)).toBe(false);
  });
});
