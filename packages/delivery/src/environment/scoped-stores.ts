import type { DeadLetterStore, OffsetStore } from '@strandline/core';
import { overlay } from '../support/overlay.js';
import { SCOPE_FIELD } from '../support/progress.js';
import type { OffsetNames } from './offset-names.js';

type Named = (name: string, ...rest: unknown[]) => Promise<unknown>;

/** The offset store as one environment sees it. */
export function scopedOffsets(store: OffsetStore, names: OffsetNames): OffsetStore {
  const scoped = <Part extends object>(part: Part, methods: readonly (keyof Part)[]): Partial<Part> => {
    const entries = methods
      .filter((method) => part[method] !== undefined)
      .map((method): [keyof Part, Named] => [
        method,
        async (name, ...rest) => (part[method] as Named).call(part, await names.stored(name), ...rest),
      ]);
    return Object.fromEntries(entries) as Partial<Part>;
  };
  const { bookmarks, instances, controls } = store;
  return overlay(store, {
    ...scoped(store, ['load', 'claim', 'commit', 'replace', 'replaced', 'remove']),
    bookmarks: overlay(bookmarks, scoped(bookmarks, ['list', 'get', 'create', 'delete'])),
    instances: overlay(instances, scoped(instances, ['report', 'leave', 'list'])),
    controls: overlay(controls, scoped(controls, ['load', 'newer', 'change'])),
    list: async () => (await names.list()).here,
  });
}

/** A SQL store whose checkpoints say where the last owner kept the offset. */
export function recordingScope(store: DeadLetterStore, names: OffsetNames): DeadLetterStore {
  const { checkpoints } = store;
  if (checkpoints === undefined) return store;
  return overlay(store, {
    checkpoints: overlay(checkpoints, {
      async save(fence, checkpoint) {
        const identity = { ...checkpoint.identity, [SCOPE_FIELD]: await names.scope(fence.pipeline) };
        return checkpoints.save(fence, { ...checkpoint, identity });
      },
    }),
  });
}
