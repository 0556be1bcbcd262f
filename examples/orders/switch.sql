-- Run this once the second pipeline has caught up.
create or replace view orders as select * from order_summary_v2;
