import type { Remedy } from '@strandline/core';

/** The fields have a code and a remedy if the operator must act. */
export type Warn = (
  message: string,
  fields?: Partial<Remedy> & { readonly code?: string; readonly position?: string },
) => void;
