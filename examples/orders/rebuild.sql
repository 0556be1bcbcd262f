-- The second pipeline fills this table while readers still use the first one.
create table order_summary_v2 (like order_summary including all, last_event text);
