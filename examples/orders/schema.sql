-- The application inserts a row here in the transaction that changes an order.
create table order_outbox (
  id bigint generated always as identity primary key,
  order_id text not null,
  type text not null,
  payload jsonb not null
);

-- This service keeps one row here for each order.
create table order_summary (
  order_id text primary key,
  customer text not null,
  total_cents integer not null,
  paid_cents integer not null default 0,
  shipped_at timestamptz
);

-- Readers use this view, so that a rebuilt table can replace the one behind it.
create view orders as select * from order_summary;
