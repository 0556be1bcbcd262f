import type { DiagnosisRequest, Finding, PipelineOffsets, Source } from '@strandline/core';
import type { Pipeline, PipelineStatus } from '@strandline/pipeline';

/** A fake pipeline that records its calls. The test controls when it starts and ends. */
export class ScriptedPipeline implements Pipeline {
  readonly name: string;
  readonly calls: string[] = [];
  readonly deadLetters = null;
  readonly history = null;
  readonly source!: Source;
  readonly offsets!: PipelineOffsets;
  readonly offset!: Pipeline['offset'];
  readonly bookmarks!: Pipeline['bookmarks'];
  readonly control!: Pipeline['control'];
  readonly log!: Pipeline['log'];
  readonly destroy!: Pipeline['destroy'];
  readonly erase!: Pipeline['erase'];
  readonly setStalledAfter!: Pipeline['setStalledAfter'];
  readonly errors!: Pipeline['errors'];
  readonly retryAll!: Pipeline['retryAll'];
  readonly waitFor!: Pipeline['waitFor'];
  readonly resolveKey!: Pipeline['resolveKey'];
  readonly handlerParts: Pipeline['handlerParts'] = [];
  readonly finished: Promise<void>;
  state: PipelineStatus['state'] = 'idle';
  readonly #finished: PromiseWithResolvers<void>;
  readonly #started: PromiseWithResolvers<void> = Promise.withResolvers();

  /** @param parts not needed by the supervision tests */
  constructor(
    name: string,
    parts: Partial<
      Pick<Pipeline, 'source' | 'offsets' | 'offset' | 'bookmarks' | 'control' | 'handlerParts'>
    > = {},
  ) {
    this.name = name;
    Object.assign(this, parts);
    this.#finished = Promise.withResolvers();
    this.finished = this.#finished.promise;
  }

  start(): Promise<void> {
    this.calls.push('start');
    return this.#started.promise;
  }

  /** Like the real method, it never rejects: `start` and `finished` report failures. */
  stop(): Promise<void> {
    this.calls.push('stop');
    return Promise.resolve();
  }

  totals(): ReturnType<Pipeline['totals']> {
    return { unsavedAtStop: 0 } as ReturnType<Pipeline['totals']>;
  }

  details(): never {
    throw new Error('these tests ask for no details');
  }

  status(): PipelineStatus {
    return { state: this.state, notOpened: null } as PipelineStatus;
  }

  diagnose(): readonly Finding[] {
    return [];
  }

  async diagnoseSource(request: DiagnosisRequest): Promise<readonly Finding[]> {
    return (await this.source.diagnose?.(request)) ?? [];
  }

  diagnoseStores(): Promise<readonly Finding[]> {
    return Promise.resolve([]);
  }

  prune(): Promise<never> {
    return Promise.reject(new Error('this test prunes nothing'));
  }

  verify(): Promise<never> {
    return Promise.reject(new Error('this test verifies nothing'));
  }

  repair(): Promise<never> {
    return Promise.reject(new Error('this test repairs nothing'));
  }

  previewReplay(): Promise<never> {
    return Promise.reject(new Error('this test replays nothing'));
  }

  rebuild(): Promise<never> {
    return this.replay();
  }

  replay(): Promise<never> {
    return Promise.reject(new Error('this test replays nothing'));
  }

  strands(): Promise<never> {
    return Promise.reject(new Error('this test looks at no strands'));
  }

  key(): Promise<never> {
    return Promise.reject(new Error('this test looks at no key'));
  }

  payload(): Promise<never> {
    return Promise.reject(new Error('this test looks at no payload'));
  }

  bookmark(): Promise<never> {
    return Promise.reject(new Error('this test makes no bookmark'));
  }

  tail(): never {
    throw new Error('this test reads nothing');
  }

  isUp(state: 'running' | 'standby'): void {
    this.state = state;
    this.#started.resolve();
  }

  doesNotStart(error: unknown): void {
    this.#started.reject(error);
    this.finished.catch(() => undefined);
    this.#finished.reject(error);
  }

  ends(): void {
    this.#started.resolve();
    this.#finished.resolve();
  }

  fails(error: unknown): void {
    this.#finished.reject(error);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
