package main

import "fmt"

// This file defines the Lua scripting benchmarks.

const incrScript = "return redis.call('INCR', KEYS[1])"

// limiterScript implements a token bucket with a capacity of ARGV[1] tokens.
const limiterScript = `
local t = redis.call('TIME')
local now, most = t[1] * 1000 + math.floor(t[2] / 1000), tonumber(ARGV[1])
local old = redis.call('HMGET', KEYS[1], 'tokens', 'at')
local tokens = math.min(most, (tonumber(old[1]) or most) + (now - (tonumber(old[2]) or now)) / 10)
local allowed = tokens >= 1
if allowed then tokens = tokens - 1 end
redis.call('HSET', KEYS[1], 'tokens', math.floor(tokens), 'at', now)
redis.call('PEXPIRE', KEYS[1], 60000)
return {allowed and 1 or 0, math.floor(tokens)}`

// jobScript moves one job through every stage of a job queue.
const jobScript = `
local q = string.sub(KEYS[1], 1, 6)
local function event(name, id) redis.call('XADD', q .. 'events', 'MAXLEN', '~', 1000, '*', 'event', name, 'job', id) end
local options = cmsgpack.unpack(cmsgpack.pack({attempts = 3, priority = tonumber(ARGV[1])}))
local id = redis.call('INCR', q .. 'id')
redis.call('HSET', q .. id, 'name', 'welcome', 'options', cjson.encode(options))
redis.call('LPUSH', q .. 'wait', id)
event('waiting', id)
id = redis.call('RPOPLPUSH', q .. 'wait', q .. 'active')
redis.call('SET', q .. id .. ':lock', 'token', 'PX', 30000)
local job = redis.call('HGETALL', q .. id)
redis.call('LREM', q .. 'active', -1, id)
redis.call('ZADD', q .. 'done', id, id)
redis.call('DEL', q .. id .. ':lock', q .. id)
event('completed', id)
return #job`

// tablesScript manipulates Lua tables and does not call any commands. Of all the scripts in the
// "lua" row, it is the slowest relative to Redis.
const tablesScript = `local t, s = {}, 0
for i = 1, 500 do t[#t + 1] = {id = i, n = i * 2} end
for _, v in ipairs(t) do s = s + v.id + v.n end
return s`

// scriptRows returns two groups of benchmarks: typical scripts that call commands, and scripts that
// only compute.
func scriptRows() []row {
	// script returns a test that runs the Lua code in text on random keys with the prefix key.
	// ARGV[1] is always 100, which is the token bucket's capacity and the job's priority.
	script := func(work, text, key string, connections, pipeline int) test {
		c := commands{script: text, text: key + ":__rand_int__ 100", connections: connections, pipeline: pipeline}
		return test{desc: fmt.Sprintf("%s, %d connections, pipeline %d", work, connections, pipeline), load: c.load}
	}
	lua := func(work, text string) test { return script("Lua: "+work, text, "{lua}", 2, 10) }
	return []row{{
		name: "scripts",
		tests: []test{
			script("INCR in a script", incrScript, "{incr}", 4, 100),
			script("INCR in a script", incrScript, "{alone}", 16, 1),
			script("a token bucket", limiterScript, "{limiter}", 4, 100),
			script("a job's life in one script", jobScript, "{job}", 4, 16),
		},
	}, {
		name: "lua", // scripts that do not call any commands
		tests: []test{
			lua("arithmetic", "local s = 0 for i = 1, 10000 do s = s + i % 7 * 2 end return s"),
			lua("calls", "local function f(n) if n < 2 then return n end return f(n - 1) + f(n - 2) end return f(16)"),
			lua("tables", tablesScript),
			lua("strings", `local t = {}
for i = 1, 300 do t[#t + 1] = string.sub('job:' .. i .. ':lock', 5, -6) end
return #table.concat(t, ',')`),
			lua("cjson", `local n = 0
for i = 1, 20 do
  local o = cjson.decode('{"id":12345,"name":"welcome","tags":["a","b","c"],"opts":{"attempts":3,"delay":1000}}')
  o.id = i
  n = n + #cjson.encode(o)
end
return n`),
			lua("cmsgpack", `local n = 0
for i = 1, 20 do
  local o = {id = i, name = 'welcome', tags = {'a', 'b', 'c'}, opts = {attempts = 3, delay = 1000}}
  n = n + cmsgpack.unpack(cmsgpack.pack(o)).id
end
return n`),
		},
	}}
}
