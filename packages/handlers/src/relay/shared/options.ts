import { unescape } from 'node:querystring';
import type { Duration, OutboxEvent } from '@strandline/core';
import { duration, ofType, parseConfig } from '@strandline/core/schemas';
import { z } from 'zod';
import { BrokerError } from './errors.js';
import type { RelayName } from './peers.js';

/** The options that all broker relays have. */
export interface BrokerRelayOptions {
  /**
   * Names of event headers to send as message headers of their own, for the broker's filters. All of them are in the header
   * `headers`. Default: none.
   */
  readonly copyHeaders?: readonly string[];
  /** Returns message headers to add or replace. Null removes one. Default: none. */
  readonly headers?: (event: OutboxEvent) => Readonly<Record<string, string | null>>;
  /** How long to wait for a connection, and for the acknowledgement of a message. Default 10 s. */
  readonly timeout?: Duration;
  /**
   * Declares that the consumer clears a key when a message has a run id that is new for that key. `rebuild` then needs no
   * `onReplayStart`. Nothing else changes. Default false.
   */
  readonly clearsOnRebuild?: boolean;
}

/** Validated, with every default filled in. */
export interface CommonOptions {
  readonly copyHeaders: readonly string[];
  readonly headers?: BrokerRelayOptions['headers'] | undefined;
  readonly timeout: number;
  readonly clearsOnRebuild: boolean;
  /** The user's own, in place of the installed package. */
  readonly client?: unknown;
}

/** The names that all brokers accept and none of them interprets. */
export const HEADER_NAME = /^(?!aws\.|amazon\.|nats-|b?cc$)(?=.{1,128}$)[\w-]+(\.[\w-]+)*$/i;
export const HEADER_NAME_RULE =
  'must be 1 to 128 letters, digits, -, _ and inner dots, and none of CC, BCC, Nats-*, AWS.* and Amazon.*';

const OWN_HEADERS =
  /^(id|key|eventType|idempotencyKey|headers|replay|payloadEncoding|table|position|trace(parent|state))$/;

export function functionOption<T>(): z.ZodType<T, T> {
  return ofType<T>((value) => typeof value === 'function', 'must be a function');
}

/** A client, which is recognized by its methods. */
export function clientOption<T>(methods: readonly string[], rule: string): z.ZodOptional<z.ZodType<T, T>> {
  const hasMethods = (value: unknown): boolean =>
    methods.every((name) => typeof (value as Record<string, unknown> | null)?.[name] === 'function');
  return z.custom<T>(hasMethods, rule).optional();
}

export function isUrl(text: string, protocols: readonly string[]): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, hostname, pathname, search, hash } = new URL(text);
  // After an unencoded /, ? or # in a password, a part of it would be taken for the host, which messages show.
  return protocols.includes(protocol) && hostname !== '' && !(pathname + search + hash).includes('@');
}

export const httpUrl = z
  .string()
  .refine((text) => isUrl(text, ['http:', 'https:']), 'must be an https:// or http:// URL');

export const commonFields = {
  copyHeaders: z
    .array(
      z
        .string()
        .regex(HEADER_NAME, HEADER_NAME_RULE)
        .refine((name) => !OWN_HEADERS.test(name), 'must not be a header that the relay sets'),
    )
    .default([]),
  headers: functionOption<NonNullable<BrokerRelayOptions['headers']>>().optional(),
  timeout: duration(z.number().int().min(10).max(3_600_000)).default(10_000),
  clearsOnRebuild: z.boolean().default(false),
};

/** @throws BrokerError `BROKER_CONFIG`, which names the field and the rule but no secret. */
export function parseOptions<T>(relay: RelayName, schema: z.ZodType<T>, options: unknown): T {
  return parseConfig(
    relay,
    schema,
    options,
    (problem) => new BrokerError('BROKER_CONFIG', problem, `Correct the options of ${relay}({ … }).`),
  );
}

/** The user and password of a URL. A `%` that begins no escape stands for itself. */
export function loginOf({ username, password }: URL): { readonly user: string; readonly pass: string } {
  return { user: unescape(username), pass: unescape(password) };
}
