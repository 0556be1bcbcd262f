import { writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { Writable } from 'node:stream';
import { stderrQueue } from '@strandline/delivery/stderr';
import type { Output, Streams } from './streams.js';

const STDOUT = 1;

/** The streams of this process. Every failure to write a result is reported, and no failure of stderr stops a command. */
export function processStreams(): Streams {
  const { stdout, stderr } = process;
  // Results are awaited and report their own failure. What a handler prints must not end the process either.
  for (const stream of [stdout, stderr]) stream.on('error', () => undefined);
  return {
    // Node opens stdin on first use.
    get stdin() {
      return process.stdin;
    },
    // Pipes and terminals are sockets.
    stdout: stdout instanceof Socket ? stdout : fileOutput,
    // Prompts need the terminal itself.
    stderr: stderr.isTTY ? stderr : queuedStderr(),
  };
}

/** Node's own stream ignores a short write, which is how a file takes the last text before the disk is full. */
const fileOutput: Output = {
  write(text, done) {
    let failure: Error | null = null;
    try {
      writeFileSync(STDOUT, Buffer.from(text));
    } catch (error) {
      failure = error as Error;
    }
    done?.(failure);
  },
};

/** Keeps messages in order with the log, and has them written before the exit. */
function queuedStderr(): Output {
  return new Writable({
    decodeStrings: false,
    write(text: string, _encoding, done) {
      stderrQueue().write(text);
      done();
    },
  });
}
