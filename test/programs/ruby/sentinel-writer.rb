# Pushes numbers to a list through Sentinel, with the options that the docs recommend. See ../sentinel.go.
require 'redis'

$stdout.sync = true
_, list, *addresses = ARGV
sentinels = addresses.map { |address| address.split(':') }.map { |host, port| { host:, port: port.to_i } }
client = Redis.new(name: 'mymaster', sentinels:, timeout: 3)
(1..).each do |number|
  client.rpush(list, number)
  puts "ok #{number}"
rescue Redis::BaseError => e
  puts "write failed: #{e}"
ensure
  sleep 0.01
end
