import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: {
    include: ['*.sample.ts'],
    runner: '../../src/harness/runner.ts',
    setupFiles: ['../../src/harness/seed-setup.ts'],
    reporters: ['default', '../../src/harness/reporter.ts'],
  },
});
