import { readFileSync, writeFileSync } from 'node:fs';
import type { Section } from './surface.ts';

const fileOf = ({ name }: Section): URL => new URL(`../report/${name}.txt`, import.meta.url);

/** Everything in the checked-in report that the surface lacks. */
export function removals(surface: readonly Section[]): string[] {
  return surface.flatMap((section) => {
    const report = readFileSync(fileOf(section), 'utf8').trimEnd().split(/\r?\n/);
    return section.missing(report).map((entry) => `${section.name}: ${entry}`);
  });
}

export function writeReport(surface: readonly Section[]): void {
  for (const section of surface) writeFileSync(fileOf(section), `${section.lines().join('\n')}\n`);
}
