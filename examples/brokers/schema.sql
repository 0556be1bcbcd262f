create table applied_events (idempotency_key text primary key);

create table order_events (
  sequence bigint generated always as identity primary key,
  key text not null,
  type text,
  payload bytea, -- convert_from(payload, 'utf8') gives a text payload
  headers json
);
