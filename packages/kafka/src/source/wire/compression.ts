import { compressionsAlgorithmsByBitmask } from '@platformatic/kafka';
import type { Position } from '@strandline/core';
import { KafkaSourceError } from '../errors.js';

const SNAPPY = 2;

/** The Java client frames Snappy data as `\x82SNAPPY\0`, two version numbers, and length-prefixed blocks. */
const BLOCKS = Buffer.from([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00]);
const BLOCKS_HEAD = BLOCKS.length + 8;

/**
 * Decompresses a batch's records. Throws `KAFKA_BATCH` for an unknown compression, and the decompressor's own error for
 * corrupt data.
 *
 * @param position the batch's position, for the error
 */
export function decompress(compression: number, data: Buffer, position: Position): Buffer {
  const algorithm = compressionsAlgorithmsByBitmask[String(compression)];
  if (algorithm?.available !== true) {
    throw new KafkaSourceError(
      'KAFKA_BATCH',
      `A record batch uses the unsupported compression type ${String(compression)}.`,
      'Reading stopped before this batch. Configure the producers to use gzip, snappy, lz4 or zstd.',
      { position },
    );
  }
  const inflate = (part: Buffer): Buffer => Buffer.from(algorithm.decompressSync(part));
  if (compression !== SNAPPY || !data.subarray(0, BLOCKS.length).equals(BLOCKS)) return inflate(data);
  const blocks: Buffer[] = [];
  for (let at = BLOCKS_HEAD; at + 4 <= data.length;) {
    const length = data.readUInt32BE(at);
    blocks.push(inflate(data.subarray(at + 4, at + 4 + length)));
    at += 4 + length;
  }
  return Buffer.concat(blocks);
}
