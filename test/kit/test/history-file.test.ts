import { mkdtempSync, rmSync, statSync, truncateSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { FileHistory, historyWriter } from '../src/history-file.js';

test('an entry that a kill has torn is dropped, and the next one is read', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'strandline-history-'));
  onTestFinished(() => {
    rmSync(folder, { recursive: true });
  });
  const file = path.join(folder, 'history.jsonl');
  const write = historyWriter(file);
  for (const id of ['1', '2', '3']) {
    write({ what: 'succeeded', run: 1, attempt: 1, at: 0, key: 'a\tb', ids: [id], positions: [id] });
    if (id === '2') truncateSync(file, statSync(file).size - 5);
  }

  using history = new FileHistory(file);
  expect(history.refresh().ids('succeeded', 1)).toEqual(['1', '3']);
});
