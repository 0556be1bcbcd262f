import type { ControlStore, DeadLetterStore, FormerControls, OffsetStore } from '@strandline/core';
import { overlay } from '../support/overlay.js';
import { fieldsOf, isOfReplay, recordsOf, SCOPE_FIELD } from '../support/progress.js';
import type { RecordedEnvironment } from './environment.js';
import { OtherPipelines } from './other-pipelines.js';
import { joinName, SEPARATOR, splitName } from './scope.js';
import type { Surroundings } from './surroundings.js';

type Named = (name: string, ...rest: unknown[]) => Promise<unknown>;

/** The offset store as one environment sees it. A name from a listing keeps the scope that it has. */
export function scopedOffsets(around: Surroundings, environment: RecordedEnvironment): OffsetStore {
  const { name: pipeline, offsets: store, database } = around;
  const others = new OtherPipelines(around, environment);
  // `orders#replay` belongs to `orders`.
  const ownerOf = (name: string): string => name.replace(/#.*/, '');
  const storedName = async (name: string, isWrite = false): Promise<string> => {
    const { bare, scope } = splitName(name);
    if (name.includes(SEPARATOR)) return joinName(bare, scope);
    const theirs = ownerOf(name) === pipeline ? null : await others.scopeOf(ownerOf(name));
    return joinName(name, theirs ?? (await (isWrite ? environment.scopeToWrite() : environment.scope())));
  };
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
          const stored = await storedName(name, writes.includes(method));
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
    list: () => others.list(),
    async load(name) {
      const stored = await storedName(name);
      const offset = await store.load(stored);
      const { identity = {} } = offset ?? {};
      if (recordsOf(identity).checkpoint !== undefined || isOfReplay(identity)) return offset;
      if (name === pipeline) await environment.recheck();
      else await others.recheck(name);
      const now = await storedName(name);
      return now === stored ? offset : store.load(now);
    },
    async claim(name, seed, ...rest) {
      const stored = await storedName(name, true);
      // A planned first offset has had no owner. Without an address, another environment could take it for its own.
      const ownerAddress = name === pipeline ? database.address : undefined;
      const identity = { ...fieldsOf({ ownerAddress }), ...seed.identity };
      return store.claim(stored, { ...seed, identity }, ...rest);
    },
  });
}

/** A SQL store whose checkpoints say where the last owner kept the offset. */
export function recordingScope(store: DeadLetterStore, environment: RecordedEnvironment): DeadLetterStore {
  const { checkpoints } = store;
  if (checkpoints === undefined) return store;
  return overlay(store, {
    checkpoints: overlay(checkpoints, {
      async save(fence, checkpoint) {
        const identity = { ...checkpoint.identity, [SCOPE_FIELD]: await environment.scope() };
        return checkpoints.save(fence, { ...checkpoint, identity });
      },
    }),
  });
}
