// This public type must not reach the declarations of @platformatic/kafka, which compile only with skipLibCheck.
export interface ProducerStatus {
  /** Records that are not acknowledged yet. */
  readonly waiting: number;
  /** Why they wait, and since when (Unix milliseconds); null while the brokers take them. */
  readonly trouble: { readonly code: string; readonly since: number } | null;
}
