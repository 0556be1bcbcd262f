import { hash } from 'node:crypto';
import type { OutboxEvent } from '@strandline/core';
import { z } from 'zod';
import { BrokerRefusedError } from './errors.js';
import { functionOption } from './options.js';

/** A subject or routing key: a text in which `${key}` and `${type}` stand for those of the event, or a function. */
export type AddressRule = string | ((event: OutboxEvent) => string);

/** A broker's rules for the address of a message. */
export interface AddressSyntax {
  /** The name of the option. */
  readonly option: string;
  readonly rule: string;
  isValid(address: string): boolean;
  /** Keys and types that do not match are replaced by their hash. */
  readonly key: RegExp;
  readonly type: RegExp;
}

const PLACEHOLDER = /\$\{(key|type)\}/g;

export function plainOrHashed(text: string, plain: RegExp): string {
  return plain.test(text) ? text : hash('sha256', text);
}

export function addressOption(syntax: AddressSyntax): z.ZodType<AddressRule> {
  return z
    .union([z.string(), functionOption<AddressRule>()], 'must be a string or a function')
    .superRefine((rule, context) => {
      if (typeof rule !== 'string') return;
      const sample = rule.replaceAll(PLACEHOLDER, 'x');
      if (sample.includes('${')) context.addIssue('must have no placeholder other than ${key} and ${type}');
      else if (!syntax.isValid(sample)) context.addIssue(syntax.rule);
    });
}

/** @throws BrokerRefusedError `BROKER_MESSAGE`. An error of the user's function is passed on. */
export function addressOf(event: OutboxEvent, rule: AddressRule, syntax: AddressSyntax): string {
  const refuse = (problem: string): never => {
    throw new BrokerRefusedError(
      'BROKER_MESSAGE',
      `Event ${JSON.stringify(event.id)} has no valid ${syntax.option}: ${problem}.`,
      `Correct the option ${syntax.option} and retry the event, or skip it.`,
    );
  };
  const address: unknown =
    typeof rule === 'function'
      ? rule(event)
      : rule.replace(PLACEHOLDER, (_, name: 'key' | 'type') =>
          plainOrHashed(event[name] ?? refuse('its type is NULL, or no type column is mapped'), syntax[name]),
        );
  return typeof address === 'string' && syntax.isValid(address) ? address : refuse(`it ${syntax.rule}`);
}
