name: ${PIPELINE}
defaults: '0.7'
source:
  postgres:
    url: ${POSTGRES_URL}
    outbox: { preset: strandline }
offsets:
  file: { directory: offsets }
handle:
  webhook:
    url: ${WEBHOOK_URL}
    secret: ${WEBHOOK_SECRET}
    timeout: 50s
    clearsOnRebuild: true
