import { isStrandlineError } from './print-error.js';
import { written, type Output } from './streams.js';

/**
 * What a command prints for one pipeline, and so how the outputs of several are joined:
 *
 * - `text` goes under a heading, unless it begins with the pipeline's name. The heading is a SQL comment, for `migrate`.
 * - `json` is one value. It becomes an item of `{ "pipelines": [] }`, as `status` prints it.
 * - `lines` are written one at a time. Each begins with the pipeline's name, which is a field if the line is JSON.
 */
export type Format = 'text' | 'json' | 'lines';

const OPENING = '{"pipelines":[';

/** Joins the outputs of several pipelines as they are written, because one can have millions of rows. */
export class JoinedOutput {
  readonly #output: Output;
  readonly #format: Format;
  /** The pipeline that has written last. */
  #current: string | null = null;

  constructor(output: Output, format: Format) {
    this.#output = output;
    this.#format = format;
  }

  /** Unless the format is `lines`, a pipeline must have finished before the next one writes. */
  of(pipeline: string, output = this.#output): Output {
    return {
      isTTY: output.isTTY === true,
      ...(output.unescaped && { unescaped: this.of(pipeline, output.unescaped) }),
      write: (text, done) => output.write(this.#framed(pipeline, text), done),
    };
  }

  /** A program that reads the JSON must not take a failed pipeline for one that has nothing to report. */
  failed(pipeline: string, error: unknown): void {
    if (this.#format !== 'json' || this.#current === pipeline) return;
    const code = isStrandlineError(error) ? error.code : null;
    this.of(pipeline).write(JSON.stringify({ pipeline, error: { code } }));
  }

  async end(): Promise<void> {
    if (this.#format === 'json') await written(this.#output, `${this.#current === null ? OPENING : ''}]}\n`);
  }

  #framed(pipeline: string, text: string): string {
    if (this.#format === 'lines')
      return text.startsWith('{')
        ? `{"pipeline":${JSON.stringify(pipeline)},${text.slice(1)}`
        : `${pipeline}  ${text}`;
    const [isFirst, continues] = [this.#current === null, this.#current === pipeline];
    this.#current = pipeline;
    if (this.#format === 'json') return (continues ? '' : isFirst ? OPENING : ',') + text.replace(/\n$/, '');
    if (continues) return text;
    return `${isFirst ? '' : '\n'}${text.startsWith(`${pipeline}: `) ? '' : `-- pipeline ${pipeline}\n`}${text}`;
  }
}
