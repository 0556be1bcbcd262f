import { readFileSync } from 'node:fs';
import path from 'node:path';

const GUIDE = path.resolve(import.meta.dirname, '../../../docs/guides/monitoring.md');

export interface GuideRow {
  /** One of these fires, if there are any. */
  readonly critical: readonly string[];
  /** All of these fire. */
  readonly warnings: readonly string[];
  /** Every report names one of these and no other, if there are any. */
  readonly causes: readonly string[];
}

/** The table of incidents in the guide to monitoring, by its first column. */
export function guideRows(): Map<string, GuideRow> {
  const [, section = ''] = /^## Incidents\n([^]*?)^## /m.exec(readFileSync(GUIDE, 'utf8')) ?? [];
  const lines = section.split('\n').filter((line) => line.startsWith('|'));
  return new Map(
    lines.slice(2).map((line) => {
      const [, incident = '', ...cells] = line.split('|');
      const [critical = [], warnings = [], causes = []] = cells.map(
        (cell) => cell.match(/(?<=`)[A-Z]\w+(?=`)/g) ?? [],
      );
      return [incident.trim(), { critical, warnings, causes }];
    }),
  );
}
