create table applied_events (idempotency_key text primary key);

create table rebuilds (
  sequence bigint generated always as identity primary key,
  key text not null,
  run text not null
);
create index on rebuilds using hash (key);

create table order_events (
  sequence bigint generated always as identity primary key,
  key text not null,
  type text,
  payload bytea, -- convert_from(payload, 'utf8') gives a text payload
  headers json
);
create index on order_events using hash (key);
