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
    const event = decode(headers, body);
    if (await recordIfNew(client, event)) {
      // Your effect goes here.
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

/** An event takes effect once, and once more after each rebuild has cleared its key. */
async function recordIfNew(client, { key, idempotencyKey, rebuild }) {
  await client.query('select pg_advisory_xact_lock(hashtextextended($1, 0))', [key]);
  const { rows } = await client.query('select run from rebuilds where key = $1 order by sequence', [key]);
  const runs = rows.map(({ run }) => run);
  if (rebuild && !runs.includes(rebuild) && !precedes(rebuild, runs.at(-1))) {
    // Clear your effects here. onReplayStart is too early: older messages can still be in the queue.
    await client.query('delete from order_events where key = $1', [key]);
    await client.query('insert into rebuilds (key, run) values ($1, $2)', [key, rebuild]);
    runs.push(rebuild);
  }
  if (rebuild && rebuild !== runs.at(-1)) return false; // A later rebuild has replaced this one.
  const record = 'insert into applied_events values ($1) on conflict do nothing';
  const { rowCount } = await client.query(record, [[idempotencyKey, ...runs.slice(-1)].join(' ')]);
  return rowCount === 1;
}

/** A killed rebuild's first message can arrive after the next rebuild. Runs sort by their start if both are UUIDv7. */
function precedes(run, latest = '') {
  return run[14] === '7' && latest[14] === '7' && run < latest;
}

function decode(all, body) {
  const { key = '', idempotencyKey, eventType, headers = '{}', payloadEncoding, replay, rebuild } = all;
  const special = { null: null, empty: Buffer.alloc(0) };
  const bytes = payloadEncoding === 'base64' ? Buffer.from(String(body), 'base64') : Buffer.from(body);
  return {
    key: decodeURIComponent(key),
    idempotencyKey,
    // With one header, it is an AWS message without room for another attribute, or a parked event.
    rebuild: rebuild === replay ? rebuild : (replay ?? rebuild).match(/^(?:rebuild|parked):(.+)/)?.[1],
    type: eventType === undefined ? null : decodeURIComponent(eventType),
    payload: payloadEncoding in special ? special[payloadEncoding] : bytes,
    // JSON text. With escapeQuotes, relaySns percent-encodes it.
    headers: headers.startsWith('%') ? decodeURIComponent(headers) : headers,
  };
}
