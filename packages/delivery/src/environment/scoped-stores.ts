import type { ControlStore, DeadLetterStore, FormerControls, OffsetStore } from '@strandline/core';
import { overlay } from '../support/overlay.js';
import { fieldsOf, recordsOf, SCOPE_FIELD } from '../support/progress.js';
import type { OffsetNames } from './offset-names.js';

type Named = (name: string, ...rest: unknown[]) => Promise<unknown>;

/** The offset store as one environment sees it, apart from `list`. */
export function scopedOffsets(
  store: OffsetStore,
  names: OffsetNames,
  pipeline: string,
  address: string | undefined,
): OffsetStore {
  /** @param writes the methods that leave something behind. A status report expires. */
  const scoped = <Part extends object>(
    part: Part,
    others: readonly (keyof Part)[],
    writes: readonly (keyof Part)[] = [],
  ): Partial<Part> => {
    const entries = [...others, ...writes]
      .filter((method) => part[method] !== undefined)
      .map((method): [keyof Part, Named] => [
        method,
        async (name, ...rest) => {
          const stored = await (writes.includes(method) ? names.forWriting(name) : names.stored(name));
          return (part[method] as Named).call(part, stored, ...rest);
        },
      ]);
    return Object.fromEntries(entries) as Partial<Part>;
  };
  const { bookmarks, instances } = store;
  const controls = store.controls as (ControlStore & FormerControls) | undefined;
  return overlay(store, {
    ...scoped(store, ['replaced', 'remove', 'checkWritable'], ['commit', 'replace']),
    bookmarks: overlay(bookmarks, scoped(bookmarks, ['list', 'get', 'delete'], ['create'])),
    instances: instances && overlay(instances, scoped(instances, ['report', 'leave', 'list'])),
    controls: controls && overlay(controls, scoped(controls, ['load', 'newer', 'remove'], ['change'])),
    async load(name) {
      const stored = await names.stored(name);
      const offset = await store.load(stored);
      if (recordsOf(offset?.identity ?? {}).checkpoint !== undefined || !names.isSettled(name)) return offset;
      await names.recheck(name);
      const now = await names.stored(name);
      return now === stored ? offset : store.load(now);
    },
    async claim(name, seed, ...rest) {
      const stored = await names.forWriting(name);
      // A planned first offset has had no owner. Without an address, another environment could take it for its own.
      const ownerAddress = name === pipeline ? address : undefined;
      const identity = { ...fieldsOf({ ownerAddress }), ...seed.identity };
      return store.claim(stored, { ...seed, identity }, ...rest);
    },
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
