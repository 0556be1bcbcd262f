name: ${PIPELINE}
source:
  postgres:
    url: ${POSTGRES_URL}
    start: snapshot
    outbox: { table: outbox, id: id, key: key, type: type, payload: payload, snapshotOrder: [id] }
offsets:
  file: { directory: offsets }
filter:
  types: [Paid]
retry: { maxDelay: 1m }
handle:
  webhook:
    url: ${WEBHOOK_URL}
    secret: ${WEBHOOK_SECRET}
    timeout: 60s
