# Identifies the saved offset, the slot and the publication. Do not change it after the first run.
name: shop

source:
  postgres:
    url: ${STRANDLINE_DATABASE_URL}
    outbox: { preset: strandline }

offsets:
  redis:
    url: ${REDIS_URL}
onGap: repair

# gunicorn has three workers. This leaves one for the shop's own pages.
concurrency: 2
handle:
  webhook:
    url: ${WEBHOOK_URL}
    secret: ${WEBHOOK_SECRET}
    # shop/receiver.py clears an order's timeline when a rebuild begins.
    clearsOnRebuild: true
