import { CALL_RECORD, type HandlerContext } from '@strandline/core';
import { describe, expect, it, vi } from 'vitest';
import { AbortWatch } from '../../src/inbox/common/abort-watch.js';

const reason = new Error('enough');

function handBuilt(signal: AbortSignal): HandlerContext {
  return { signal } as HandlerContext;
}

/** Like the pipeline's context, but without a signal, so that using one fails. */
function ofPipeline(signal: AbortSignal): HandlerContext {
  const ctx = {
    addAbortListener(listener: (reason: unknown) => void): void {
      if (signal.aborted) listener(signal.reason);
      signal.addEventListener('abort', () => {
        listener(signal.reason);
      });
    },
  };
  return Object.assign(ctx, { [CALL_RECORD]: ctx }) as unknown as HandlerContext;
}

function copyWithOwnSignal(signal: AbortSignal): HandlerContext {
  return { ...ofPipeline(new AbortController().signal), signal };
}

describe.each([handBuilt, ofPipeline, copyWithOwnSignal])('with the context %o', (contextOf) => {
  it('passes on the result or error of the work', async () => {
    const watch = new AbortWatch(contextOf(new AbortController().signal));
    expect(await watch.wait(() => Promise.resolve(7))).toBe(7);
    await expect(watch.wait(() => Promise.reject(reason))).rejects.toBe(reason);
  });

  it('does not start the work if the call is aborted', async () => {
    const work = vi.fn<() => Promise<void>>();
    await expect(new AbortWatch(contextOf(AbortSignal.abort(reason))).wait(work)).rejects.toBe(reason);
    expect(work).not.toHaveBeenCalled();
  });

  it.each([
    ['passes a late result to the callback', () => 7, [7]],
    ['ignores a late failure', () => Promise.reject(new Error('late')), []],
  ])('rejects as soon as the call is aborted, and %s', async (_, end, expected) => {
    const abort = new AbortController();
    const nextIteration = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
    const late: unknown[] = [];
    const result = new AbortWatch(contextOf(abort.signal)).wait(
      () => nextIteration().then<unknown>(end),
      (value) => late.push(value),
    );
    abort.abort(reason);
    await expect(result).rejects.toBe(reason);
    expect(late).toEqual([]);
    await nextIteration();
    expect(late).toEqual(expected);
  });
});
