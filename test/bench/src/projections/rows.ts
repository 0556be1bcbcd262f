/** The keys take turns, so a row's id gives its key, and other processes can name a row before it is written. */
export function keyOfRow(id: number, keys: number): number {
  return (id - 1) % keys;
}

/** The row's ordinal within its key, from 1 on. */
export function ordinalOfRow(id: number, keys: number): number {
  return Math.floor((id - 1) / keys) + 1;
}

/** Every tenth key is replayed. */
export function isReplayed(key: number): boolean {
  return key % 10 === 0;
}
