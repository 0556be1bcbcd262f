import { expect, test } from 'vitest';
import { MysqlEndpoint } from '../src/connect/mysql-endpoint.js';

test("a newer mysql2's refusal to fetch the server's key asks for TLS", async () => {
  const refusal = Object.assign(
    new Error("caching_sha2_password, which needs the server's RSA public key."),
    {
      code: 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED',
    },
  );
  const connecting = new MysqlEndpoint('mysql://u:p@127.0.0.1/shop').connect(() => Promise.reject(refusal));
  await expect(connecting).rejects.toThrow('Add ssl-mode=REQUIRED');
});
