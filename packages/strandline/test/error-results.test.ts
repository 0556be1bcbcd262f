import { route } from 'strandline';
import { runPipeline } from 'strandline/testing';
import { describe, expect, test, vi } from 'vitest';

const error = { message: 'hunter2' };
const FOUND = ['HANDLER_ERROR_RESULT'];
const EVENTS = ['a', 'b'].map((key) => ({ key, type: 'T' }));
const retry = { attempts: 2 };

describe.each([{}, { onMistake: 'warn' }] as const)('with %j', (mode) => {
  test.each([
    [{ data: null, error }, FOUND],
    [{ data: null, error, count: null, status: 503, statusText: '', success: false }, FOUND],
    [{ data: null, error, headers: {} }, FOUND],
    [{ error, response: new Response(null, { status: 503 }) }, FOUND],
    [{ error: '<html>', response: new Response(null, { status: 502 }) }, FOUND],
    [{ error: undefined, response: new Response(null, { status: 503 }) }, FOUND],
    [{ data: { user: null, session: null }, error }, FOUND],
    [[null, { data: 1, error: null }, { data: null, error }], FOUND],
    [{ data: null, error: null }, []],
    [{ data: { id: 1 }, error }, []],
    [{ data: null, error: 'hunter2' }, []],
    [{ id: 1, data: null, error }, []],
    [{ data: null, error, status: 'failed' }, []],
    [{ error, response: {} }, []],
    [{ error }, []],
  ])('the result %j has the mistakes %j', async (result, codes) => {
    const handle = (): Promise<unknown> => Promise.resolve(result);
    for (const options of [
      { handle },
      { handle, batch: { max: 5 } },
      { handle: route({ T: handle }, { unknown: 'fail' }) },
      { handle: route({ T: handle }, { unknown: 'fail' }), batch: { across: 'keys' as const } },
    ]) {
      const { handled, mistakes } = await runPipeline({ ...options, ...mode, retry }, EVENTS);
      expect(handled).toHaveLength(codes.length === 0 || 'onMistake' in mode ? 2 : 0);
      expect(mistakes.map(({ code }) => code)).toEqual(codes);
      expect(JSON.stringify(mistakes)).not.toContain('hunter2');
    }
  });
});

test("an entity's getters are not called", async () => {
  const get = vi.fn();
  await runPipeline({ handle: () => Object.defineProperty({ data: null }, 'error', { get }) }, [{}]);
  expect(get).not.toHaveBeenCalled();
});
