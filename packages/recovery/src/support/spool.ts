import { randomUUID } from 'node:crypto';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { PipelineError } from '@strandline/delivery';

/** Extents that are read at once. */
const READ_AHEAD = 8;
const LINE_FEED = 10;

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

  async append(bytes: Buffer): Promise<Extent> {
    const position = this.length;
    this.length += bytes.length;
    const handle = await this.#opened();
    // A disk that is nearly full takes a part, and only the next write fails.
    for (let done = 0; done < bytes.length;)
      done += (await handle.write(bytes, done, bytes.length - done, position + done)).bytesWritten;
    return [position, bytes.length];
  }

  async read([position, length]: Extent): Promise<string> {
    const { buffer } = await (await this.#opened()).read(Buffer.alloc(length), 0, length, position);
    return buffer.toString();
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

/** A sequence of lines that moves from memory to a file as it grows. Many spools share the file. */
export class Spool {
  count = 0;
  readonly #file: SpoolFile;
  readonly #limit: number;
  /** Each has whole lines. */
  readonly #extents: Extent[] = [];
  /** The latest lines, each with a line feed. As strings they would wait long enough to reach V8's old generation. */
  #buffer = Buffer.alloc(0);
  #length = 0;

  /** @param limit bytes that `spill` leaves in memory */
  constructor(file: SpoolFile, limit: number) {
    this.#file = file;
    this.#limit = limit;
  }

  push(line: string): void {
    const most = this.#length + 3 * line.length + 1;
    if (most > this.#buffer.length) this.#buffer = Buffer.concat([this.#buffer], 2 * most);
    this.#length += this.#buffer.write(line, this.#length);
    this.#buffer[this.#length++] = LINE_FEED;
    this.count += 1;
  }

  get isFull(): boolean {
    return this.#length > this.#limit;
  }

  async spill(): Promise<void> {
    if (!this.isFull) return;
    const lines = Buffer.from(this.#buffer.subarray(0, this.#length - 1));
    this.#length = 0;
    try {
      this.#extents.push(await this.#file.append(lines));
    } catch (cause) {
      throw new PipelineError(
        'VERIFY_TEMPORARY_FILES',
        `Cannot write a temporary file in ${tmpdir()} (${(cause as NodeJS.ErrnoException).code ?? 'unknown'}).`,
        'Set TMPDIR to a writable directory with about 150 bytes free for each outbox row. In a container with a read-only file system, mount a volume at /tmp.',
        { cause },
      );
    }
  }

  /** The lines in their order, in pages. */
  async *read(): AsyncGenerator<readonly string[]> {
    for (let from = 0; from < this.#extents.length; from += READ_AHEAD) {
      const extents = this.#extents.slice(from, from + READ_AHEAD);
      for (const text of await Promise.all(extents.map((extent) => this.#file.read(extent))))
        yield text.split('\n');
    }
    if (this.#length > 0) yield this.#buffer.toString('utf8', 0, this.#length - 1).split('\n');
  }
}
