import type { FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { openUnlinked } from '@strandline/core/files';
import { PipelineError } from '@strandline/delivery';
import { IdRecordBuffer } from './id-record.js';

/** Extents that are read at once. */
const READ_AHEAD = 4;

/** A range of bytes in the file. */
type Extent = readonly [position: number, length: number];

/** A private temporary file, created on first use. */
export class SpoolFile {
  /** The bytes in use. Setting it back gives up the extents after it. */
  length = 0;
  #handle: Promise<FileHandle> | null = null;
  /** Buffers are used again, because V8 collects the whole heap after every few megabytes of new ones. */
  readonly #spare: Int32Array[] = [];

  async append(words: Int32Array): Promise<Extent> {
    const [position, length] = [this.length, words.byteLength];
    this.length += length;
    const handle = await this.#opened();
    // On a nearly full disk a write can be partial, and only the next write fails.
    for (let done = 0; done < length;)
      done += (await handle.write(words, done, length - done, position + done)).bytesWritten;
    return [position, length];
  }

  /** Reads the extents at once. A page is valid until the next one is asked for. */
  async *read(extents: readonly Extent[]): AsyncGenerator<Int32Array> {
    const handle = await this.#opened();
    const pages = extents.map(async ([position, length]) => {
      const spare = this.#spare.pop();
      const words = spare !== undefined && spare.byteLength >= length ? spare : new Int32Array(length / 2);
      return (await handle.read(words.subarray(0, length / 4), 0, length, position)).buffer;
    });
    for (const page of await Promise.all(pages)) {
      yield page;
      this.#spare.push(new Int32Array(page.buffer));
    }
  }

  async close(): Promise<void> {
    await (await this.#handle?.catch(() => undefined))?.close();
  }

  #opened(): Promise<FileHandle> {
    return (this.#handle ??= openUnlinked());
  }
}

/** A sequence of id records that moves from memory to a file as it grows. Many spools share the file. */
export class Spool extends IdRecordBuffer {
  #spilled = 0;
  readonly #file: SpoolFile;
  readonly #limit: number;
  /** The parts that were written to the file. No record is split between two of them. */
  readonly #extents: Extent[] = [];

  /** @param limit the number of words in memory above which the spool is full */
  constructor(file: SpoolFile, limit: number) {
    super();
    this.#file = file;
    this.#limit = limit;
  }

  /** The size of all records in words, both in memory and in the file. */
  get size(): number {
    return this.#spilled + this.length;
  }

  get isFull(): boolean {
    return this.length > this.#limit;
  }

  async spill(): Promise<void> {
    const { buffer, length } = this;
    // Records that arrive during the write get another buffer.
    [this.#spilled, this.length, this.buffer] = [this.size, 0, new Int32Array(0)];
    try {
      this.#extents.push(await this.#file.append(buffer.subarray(0, length)));
      if (this.buffer.length === 0) this.buffer = buffer;
    } catch (cause) {
      throw new PipelineError(
        'VERIFY_TEMPORARY_FILES',
        `Cannot write a temporary file in ${tmpdir()} (${(cause as NodeJS.ErrnoException).code ?? 'unknown'}).`,
        'Set TMPDIR to a writable directory with about 150 bytes free for each outbox row. In a container with a read-only file system, mount a volume at /tmp.',
        { cause },
      );
    }
  }

  /** The records in their order. A page is valid until the next one is asked for. */
  async *read(): AsyncGenerator<Int32Array> {
    for (let from = 0; from < this.#extents.length; from += READ_AHEAD)
      yield* this.#file.read(this.#extents.slice(from, from + READ_AHEAD));
    if (this.length > 0) yield this.buffer.subarray(0, this.length);
  }
}
