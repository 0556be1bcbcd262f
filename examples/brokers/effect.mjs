import pg from 'pg';

const pool = new pg.Pool({
  connectionString: process.env.CONSUMER_DATABASE_URL,
  // A frozen consumer must not keep the locks that its successor waits for.
  idle_in_transaction_session_timeout: 10_000,
});

/** Applies a message once, however often it arrives. `headers` is an object of strings. */
export async function apply(headers, body) {
  const client = await pool.connect();
  try {
    await client.query('begin');
    const record = 'insert into applied_events values ($1) on conflict do nothing';
    const { rowCount } = await client.query(record, [headers.idempotencyKey]);
    if (rowCount === 1) {
      // Your effect goes here.
      const event = decode(headers, body);
      const effect = 'insert into order_events (key, type, payload, headers) values ($1, $2, $3, $4)';
      await client.query(effect, [event.key, event.type, event.payload, event.headers]);
    }
    await client.query('commit');
  } catch (error) {
    client.release(true); // Closes the connection, which rolls back.
    throw error;
  }
  client.release();
}

function decode({ key = '', eventType, headers = '{}', payloadEncoding }, body) {
  const special = { null: null, empty: Buffer.alloc(0) };
  const bytes = payloadEncoding === 'base64' ? Buffer.from(String(body), 'base64') : Buffer.from(body);
  return {
    key: decodeURIComponent(key),
    type: eventType === undefined ? null : decodeURIComponent(eventType),
    payload: payloadEncoding in special ? special[payloadEncoding] : bytes,
    // JSON text. With escapeQuotes, relaySns percent-encodes it.
    headers: headers.startsWith('%') ? decodeURIComponent(headers) : headers,
  };
}
