# ruby-redis: strings, a transaction, SCAN, a script, a channel
require_relative 'check'
require 'redis'

r = Redis.new(timeout: 30) # the client retries after a timeout, which could apply INCR twice
equal 'set', r.set('a', 1, ex: 60), 'OK'
equal 'pipeline', r.pipelined { |p| p.incr('a'); p.mget('a', 'b') }, [2, ['2', nil]]
equal 'transaction', r.watch('a') { |c| c.multi { |m| m.incr('a'); m.set('b', 'x') } }, [3, 'OK']
equal 'scan', r.scan_each(match: '*').uniq.sort, %w[a b]
equal 'script', r.eval("return {KEYS[1], redis.call('GET', KEYS[1])}", keys: ['a']), %w[a 3]
message, subscriber = nil, Redis.new
subscriber.subscribe('news') do |on|
  on.subscribe { r.publish('news', 'hello') }
  on.message { |_, text| message = text; subscriber.unsubscribe }
end
equal 'receive', message, 'hello'
puts 'PASS'
