# A Django shop and its pipeline. See README.md. The passwords are for this example, and only the shop's port is published.
name: strandline-django

x-webhook-secret: &webhook-secret whsec_ZXhhbXBsZS1vbmx5LWRvLW5vdC11c2UtZWxzZXdoZXJl

x-django: &django
  build: .
  environment:
    DATABASE_URL: postgres://postgres:secret@postgres:5432/shop
    WEBHOOK_SECRET: *webhook-secret

x-strandline: &strandline
  build: { context: ../.., dockerfile: infra/container/Dockerfile }
  volumes: ['./strandline.yaml:/config/strandline.yaml:ro']

x-strandline-variables: &strandline-variables # The service setup creates this role, with this password.
  STRANDLINE_DATABASE_URL: postgres://strandline:pipeline@postgres:5432/shop
  REDIS_URL: redis://redis:6379
  WEBHOOK_URL: http://web:8000/events
  WEBHOOK_SECRET: *webhook-secret

services:
  postgres:
    image: postgres:18
    command: [postgres, -c, wal_level=logical, -c, max_slot_wal_keep_size=1GB]
    environment:
      POSTGRES_DB: shop
      POSTGRES_PASSWORD: secret
    healthcheck:
      # Over TCP: while the image sets itself up, a server answers on the socket only.
      test: pg_isready --host 127.0.0.1 --username postgres
      interval: 1s
      retries: 60

  redis:
    image: redis:7
    command: [redis-server, --appendonly, 'yes', --maxmemory-policy, noeviction]
    healthcheck:
      test: redis-cli ping
      interval: 1s
      retries: 60

  migrate:
    <<: *django
    command: [python, manage.py, migrate]
    depends_on:
      postgres: { condition: service_healthy }

  web:
    <<: *django
    command: [gunicorn, shop.wsgi, --workers, '3', --bind, '0.0.0.0:8000']
    ports: ['127.0.0.1:8000:8000']
    restart: on-failure
    depends_on:
      migrate: { condition: service_completed_successfully }

  # Creates the pipeline's role, publication and tables. It alone gets the administrator's URL.
  setup:
    <<: *strandline
    command: [setup]
    environment:
      <<: *strandline-variables
      DATABASE_URL: postgres://postgres:secret@postgres:5432/shop
    depends_on:
      migrate: { condition: service_completed_successfully }
      redis: { condition: service_healthy }

  strandline:
    <<: *strandline
    command: [run]
    environment: *strandline-variables
    restart: on-failure
    stop_grace_period: 45s
    depends_on:
      setup: { condition: service_completed_successfully }
      web: { condition: service_started }

  # Places, pays and ships one order. Rows from before the first set-up are not delivered, so it waits for that.
  customer:
    <<: *django
    command: [python, manage.py, buy]
    depends_on:
      setup: { condition: service_completed_successfully }
