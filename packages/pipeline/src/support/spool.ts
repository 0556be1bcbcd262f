import { randomUUID } from 'node:crypto';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { PipelineError } from '../support/errors.js';

/** Extents that are read at once. */
const READ_AHEAD = 8;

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

  async append(text: string): Promise<Extent> {
    const bytes = Buffer.from(text);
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
  #lines: string[] = [];
  #characters = 0;

  /** @param limit characters that `spill` leaves in memory */
  constructor(file: SpoolFile, limit: number) {
    this.#file = file;
    this.#limit = limit;
  }

  push(line: string): void {
    this.#lines.push(line);
    this.#characters += line.length;
    this.count += 1;
  }

  async spill(): Promise<void> {
    if (this.#characters <= this.#limit) return;
    const text = this.#lines.join('\n');
    this.#lines = [];
    this.#characters = 0;
    try {
      this.#extents.push(await this.#file.append(text));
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
    yield this.#lines;
  }
}
