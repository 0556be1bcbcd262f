require "active_record"
require "active_support/json"

kind, host, port, database, username, password = ARGV
adapter, encoding = kind == "postgres" ? %w[postgresql unicode] : %w[mysql2 utf8mb4]
ActiveRecord::Base.establish_connection(adapter:, encoding:, host:, port:, database:, username:, password:)

class Order < ActiveRecord::Base
end

$stdout.sync = true
$stdin.each_line do |line|
  payload, headers = line.split("\t").map { |json| JSON.parse(json) }
  order = Order.find(42)
  # SNIPPET
  puts "committed"
end
