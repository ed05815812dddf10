# ruby-activesupport: the Rails cache with multi-key operations, counters, patterns, database 1
require_relative 'check'
require 'active_support'
require 'active_support/cache'
require 'active_support/cache/redis_cache_store'

raise_errors = ->(method:, returning:, exception:) { raise exception }
cache = ActiveSupport::Cache::RedisCacheStore.new(url: "#{ENV['REDIS_URL']}/1", error_handler: raise_errors)
calls = 0
load = -> { cache.fetch('a', expires_in: 60) { { call: calls += 1 } } }
load.call
equal 'fetch', load.call, { call: 1 }
cache.write_multi({ 'x1' => 1, 'x2' => 2 }, expires_in: 60)
equal 'read_multi', cache.read_multi('x1', 'x2', 'x3'), { 'x1' => 1, 'x2' => 2 }
equal 'increment', [cache.increment('n', 1, expires_in: 60), cache.increment('n', 2)], [1, 3]
equal 'unless_exist', cache.write('a', 0, unless_exist: true), false
cache.delete_matched('x*')
equal 'delete_matched', [cache.exist?('x1'), cache.exist?('a')], [false, true]
cache.clear
equal 'clear', cache.exist?('a'), false
puts 'PASS'
