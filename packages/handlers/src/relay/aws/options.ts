import type { Size } from '@strandline/core';
import { size } from '@strandline/core/schemas';
import { z } from 'zod';
import {
  clientOption,
  commonFields,
  httpUrl,
  type BrokerRelayOptions,
  type CommonOptions,
} from '../shared/options.js';

/** A client of the AWS SDK for JavaScript, version 3. */
export interface AwsClient {
  send(command: never): unknown;
}

/** The options that `relaySqs` and `relaySns` share. */
export interface AwsRelayOptions extends BrokerRelayOptions {
  /**
   * Your own client, in place of `region`, `endpoint` and `credentials`. The relay does not destroy it. In a bundle, pass
   * `new SQS()` or `new SNS()`: with `SQSClient` or `SNSClient`, the relay loads the commands from the installed package.
   * Default: a client of the installed package.
   */
  readonly client?: AwsClient;
  /** The AWS region. Default: the one in the queue's URL or the topic's ARN, or else the SDK's, such as `AWS_REGION`. */
  readonly region?: string;
  /** The URL of a private endpoint or an emulator. Default: the SDK's, or the origin of a queue URL that is not a public one. */
  readonly endpoint?: string;
  /**
   * `accessKeyId`, `secretAccessKey` and optionally `sessionToken`. Default: the SDK's credential chain, which reads
   * `AWS_ACCESS_KEY_ID`, profiles and roles.
   */
  readonly credentials?: {
    readonly accessKeyId: string;
    readonly secretAccessKey: string;
    readonly sessionToken?: string;
  };
  /** The service's size limit for a request, and so for a message with its attributes. Default 1 MiB on SQS, 256 KiB on SNS. */
  readonly maxBytes?: Size;
}

export interface ValidAwsOptions extends CommonOptions {
  readonly client?: AwsClient | undefined;
  readonly region?: string | undefined;
  readonly endpoint?: string | undefined;
  readonly credentials?: object | undefined;
}

/** Each service has its own default. */
export const maxBytesSchema = size(z.number().int().min(1_024));

export const awsSchema = z
  .strictObject({
    ...commonFields,
    client: clientOption<AwsClient>(['send'], 'must be a client of the AWS SDK, version 3'),
    region: z.string().min(1).optional(),
    endpoint: httpUrl.optional(),
    // Not strict, because the SDK adds fields to an object that another client has used.
    credentials: z
      .object({
        accessKeyId: z.string().min(1),
        secretAccessKey: z.string().min(1),
        sessionToken: z.string().optional(),
      })
      .optional(),
  })
  .refine(
    ({ client, region, endpoint, credentials }) =>
      client === undefined || (region ?? endpoint ?? credentials) === undefined,
    {
      path: ['client'],
      error: 'must not be combined with region, endpoint or credentials, which belong to the client',
    },
  );
