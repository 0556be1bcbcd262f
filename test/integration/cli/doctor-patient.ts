import { assertExplained } from '@strandline/conformance';
import type { DiagnosisRequest, Finding, Source } from '@strandline/core';
import { TestLog, uniqueName, type TestOutbox } from '@strandline/test-kit';
import { expect } from 'vitest';

export type Findings = ReadonlyMap<string, Finding>;

/** An outbox, and a role of its own that may log in and nothing else. `Changes` are options of the source. */
export abstract class Patient<Outbox extends TestOutbox, Changes> {
  readonly role = uniqueName();

  constructor(readonly outbox: Outbox) {}

  /** Runs statements as the administrator. */
  abstract run(script: string): Promise<void>;
  protected abstract source(url: URL, changes?: Changes): Source;

  /** @param asRole false logs in as the administrator */
  async diagnose(
    changes?: Changes,
    request: Partial<DiagnosisRequest> = {},
    asRole = true,
  ): Promise<Findings> {
    const url = new URL(this.outbox.url);
    if (asRole) [url.username, url.password] = [this.role, 'secret'];
    const { signal } = new AbortController();
    const asked = { pipeline: 'orders', signal, log: new TestLog(), offset: null, lag: null, ...request };
    const findings = (await this.source(url, changes).diagnose?.(asked)) ?? [];
    findings.forEach(assertExplained);
    return new Map(findings.map((finding) => [finding.check, finding]));
  }

  /** Runs the remedy of a check that does not pass, after which it must. */
  async cure(check: string, changes?: Changes): Promise<void> {
    const before = (await this.diagnose(changes)).get(check);
    expect(before?.result, `${check}: ${before?.found ?? 'not found'}`).not.toBe('pass');
    await this.run(before?.remedy ?? '');
    const after = (await this.diagnose(changes)).get(check);
    expect(after?.result, `${check}: ${after?.found ?? 'not found'}`).toBe('pass');
  }
}

/** The result of each check that does not pass, except for open transactions, which other tests have too. */
export function problems(findings: Findings): Record<string, string> {
  return Object.fromEntries(
    [...findings].flatMap(([check, { result }]) =>
      result === 'pass' || check === 'postgres-open-transactions' ? [] : [[check, result]],
    ),
  );
}
