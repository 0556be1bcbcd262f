/*
 * The binary form in which `IdJoin` stores ids, so that millions of them need no JavaScript objects. A record is a
 * sequence of 32-bit words:
 *
 * - word 0: the id's hash
 * - word 1: a tag
 * - word 2: twice the id's length in bytes, plus 1 if it is encoded as UTF-16 instead of Latin-1
 * - from word 3: the id's bytes, padded with zeros
 */
export const [HASH, TAG] = [0, 1];
const SIZE = 2;
const HEAD_BYTES = 12;

/** A buffer that is reused for every id, so that encoding allocates no memory. */
let record = new Int32Array(256);
let bytes = Buffer.from(record.buffer);

/** The result is valid until the next call. */
export function recordOf(id: string, tag: number): Int32Array {
  if (HEAD_BYTES + 2 * id.length + 4 > bytes.length)
    bytes = Buffer.from((record = new Int32Array(id.length)).buffer);
  // Local copies are faster: a module variable would be loaded and checked again for each character.
  const words = record;
  const text = bytes;
  let { length } = id;
  let bits = 0;
  words[SIZE + 1 + (length >> 2)] = 0;
  for (let index = 0; index < length; index += 1) bits |= text[HEAD_BYTES + index] = id.charCodeAt(index);
  if (bits > 255) length = bytes.write(`${id}\0`, HEAD_BYTES, 'utf16le') - 2;
  words[TAG] = tag;
  words[SIZE] = 2 * length + Number(bits > 255);
  // Each word is mixed with the finalizer of MurmurHash3. With weaker mixing, different sets of consecutive ids would
  // have equal sums of hashes, which `IdJoin.isBalanced` compares.
  let hash = 0;
  for (let at = SIZE, end = endOf(words, 0); at < end; at += 1) {
    hash ^= words[at] ?? 0;
    hash = Math.imul(hash ^ (hash >>> 16), 0x85_eb_ca_6b);
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2_b2_ae_35);
  }
  words[HASH] = hash ^ (hash >>> 16);
  return words;
}

/** Where the next record begins. */
export function endOf(words: Int32Array, at: number): number {
  return at + SIZE + 1 + (((words[at + SIZE] ?? 0) + 6) >> 3);
}

export function idAt(words: Int32Array, at: number): string {
  const size = words[at + SIZE] ?? 0;
  const text = Buffer.from(words.buffer, words.byteOffset + 4 * at + HEAD_BYTES, size >> 1);
  return text.toString(size % 2 === 1 ? 'utf16le' : 'latin1');
}

/** Records in memory. */
export class IdRecordBuffer {
  /** Its first `length` words are in use. */
  buffer = new Int32Array(0);
  length = 0;

  /** Appends a copy of a record, and returns where it begins. */
  push(words: Int32Array, at: number): number {
    const start = this.length;
    const length = endOf(words, at) - at;
    if ((this.length += length) > this.buffer.length) {
      const larger = new Int32Array(2 * this.length);
      larger.set(this.buffer);
      this.buffer = larger;
    }
    // For a few words, `set` with a subarray costs several times as much.
    for (let word = 0, { buffer } = this; word < length; word += 1)
      buffer[start + word] = words[at + word] ?? 0;
    return start;
  }
}

/** A hash table with the lowest tag of each id. In its records, the hash is replaced by a link to the slot's next record. */
export class IdTable extends IdRecordBuffer {
  #heads = new Int32Array(0);
  /** The slot is taken from the high bits of the hash, because the records of one partition share the low bits. */
  #shift = 0;

  /** Call it before each use. It keeps the buffers. */
  clear(expectedWords: number): void {
    this.length = 0;
    this.#shift = Math.clz32((expectedWords >> 2) + 1);
    const slots = 2 ** (32 - this.#shift);
    if (this.#heads.length < slots) this.#heads = new Int32Array(slots);
    this.#heads.fill(-1, 0, slots);
  }

  /** @param first a tag that counts as lower than all others */
  add(words: Int32Array, first = -1): void {
    for (let at = 0; at < words.length; at = endOf(words, at)) {
      const [known, tag] = [this.tagOf(words, at), words[at + TAG] ?? 0];
      if (known >= 0 && (known === first || (known <= tag && tag !== first))) continue;
      // The new record goes to the head of its slot's chain, where it hides any record of the same id with a higher
      // tag.
      const [copy, slot] = [this.push(words, at), (words[at + HASH] ?? 0) >>> this.#shift];
      this.buffer[copy + HASH] = this.#heads[slot] ?? -1;
      this.#heads[slot] = copy;
    }
  }

  /** -1 if the id is not there. */
  tagOf(words: Int32Array, at: number): number {
    const [{ buffer }, length] = [this, endOf(words, at) - at];
    let own = this.#heads[(words[at + HASH] ?? 0) >>> this.#shift] ?? -1;
    for (; own >= 0; own = buffer[own + HASH] ?? -1) {
      let word = SIZE;
      while (word < length && words[at + word] === buffer[own + word]) word += 1;
      if (word === length) return buffer[own + TAG] ?? -1;
    }
    return -1;
  }
}
