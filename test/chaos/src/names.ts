import { databaseKinds, type DatabaseKind } from '@strandline/test-kit';

/** The pipeline's. */
export const PIPELINE = 'chaos';
/** The login that `init` creates for it. */
export const ROLE = 'chaos_reader';

export const DATABASES = databaseKinds;
export type DatabaseName = DatabaseKind;
