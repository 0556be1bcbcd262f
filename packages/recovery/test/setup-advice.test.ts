import { StrandlineError } from '@strandline/core';
import type { PipelineConfig } from '@strandline/delivery';
import { expect, test } from 'vitest';
import { adviseSetup } from '../src/first-start/setup-advice.js';

function remedyOfRefusedStore(isStoreImplied: boolean): string {
  const error = new StrandlineError('LETTERS_CONFIG', 'Cannot log in.', 'Check deadLetters.');
  adviseSetup(error, { name: 'orders', source: {}, environment: { isStoreImplied } } as PipelineConfig, true);
  return error.remedy;
}

test("a SQL store that is refused with the source's login asks about the password", () => {
  expect(remedyOfRefusedStore(true)).toMatch(/^Has the role's password changed/);
  expect(remedyOfRefusedStore(false)).toBe('Check deadLetters.');
});
