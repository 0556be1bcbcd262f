import { randomUUID } from 'node:crypto';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { PipelineError } from '@strandline/delivery';
import { Records } from './id-record.js';

/** Extents that are read at once. */
const READ_AHEAD = 4;

/** A range of bytes in the file. */
type Extent = readonly [position: number, length: number];

/**
 * A private temporary file, created on first use. It is unlinked as soon as it is open, so the system frees its space however the
 * process ends.
 */
export class SpoolFile {
  /** The bytes in use. Setting it back gives up the extents after it. */
  length = 0;
  #handle: Promise<FileHandle> | null = null;

  async append(words: Int32Array): Promise<Extent> {
    const [position, length] = [this.length, words.byteLength];
    this.length += length;
    const handle = await this.#opened();
    // A disk that is nearly full takes a part, and only the next write fails.
    for (let done = 0; done < length;)
      done += (await handle.write(words, done, length - done, position + done)).bytesWritten;
    return [position, length];
  }

  async read([position, length]: Extent): Promise<Int32Array> {
    return (await (await this.#opened()).read(new Int32Array(length / 4), 0, length, position)).buffer;
  }

  async close(): Promise<void> {
    await (await this.#handle?.catch(() => undefined))?.close();
  }

  #opened(): Promise<FileHandle> {
    return (this.#handle ??= openUnlinked());
  }
}

async function openUnlinked(): Promise<FileHandle> {
  const name = path.join(tmpdir(), `strandline-verify-${randomUUID()}`);
  const handle = await open(name, 'wx+', 0o600);
  await unlink(name).catch(async (error: unknown) => {
    await handle.close();
    throw error;
  });
  return handle;
}

/** A sequence of id records that moves from memory to a file as it grows. Many spools share the file. */
export class Spool extends Records {
  #spilled = 0;
  readonly #file: SpoolFile;
  readonly #limit: number;
  /** Each has whole records. */
  readonly #extents: Extent[] = [];

  /** @param limit the words in memory above which it is full */
  constructor(file: SpoolFile, limit: number) {
    super();
    this.#file = file;
    this.#limit = limit;
  }

  /** The words of all records. */
  get size(): number {
    return this.#spilled + this.length;
  }

  get isFull(): boolean {
    return this.length > this.#limit;
  }

  async spill(): Promise<void> {
    const words = this.buffer.slice(0, this.length);
    [this.#spilled, this.length] = [this.size, 0];
    try {
      this.#extents.push(await this.#file.append(words));
    } catch (cause) {
      throw new PipelineError(
        'VERIFY_TEMPORARY_FILES',
        `Cannot write a temporary file in ${tmpdir()} (${(cause as NodeJS.ErrnoException).code ?? 'unknown'}).`,
        'Set TMPDIR to a writable directory with about 150 bytes free for each outbox row. In a container with a read-only file system, mount a volume at /tmp.',
        { cause },
      );
    }
  }

  /** The records in their order, in pages. */
  async *read(): AsyncGenerator<Int32Array> {
    for (let from = 0; from < this.#extents.length; from += READ_AHEAD)
      yield* await Promise.all(
        this.#extents.slice(from, from + READ_AHEAD).map((one) => this.#file.read(one)),
      );
    if (this.length > 0) yield this.buffer.subarray(0, this.length);
  }
}
