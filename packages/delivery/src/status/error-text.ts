import type { ShortError } from '@strandline/core';

export function errorText({ name, code, message }: ShortError): string {
  return `${name}${code === null ? '' : ` ${code}`}${message === '' ? '' : `: ${message}`}`;
}
