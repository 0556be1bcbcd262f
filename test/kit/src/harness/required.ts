export const requireVariable = 'STRANDLINE_TEST_REQUIRE';

/** Whether a server or tool that this machine cannot provide fails its tests instead of skipping them. */
export function isEverythingRequired(): boolean {
  const value = process.env[requireVariable] ?? '';
  if (value !== '' && value !== 'all')
    throw new Error(`${requireVariable} must be "all" or unset (got "${value}").`);
  return value === 'all';
}
