-- The application writes events, and creates its inbox table.
grant insert on strandline_outbox to shop;
grant create on schema strandline to shop;
