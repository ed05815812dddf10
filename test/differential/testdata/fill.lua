-- Creates the keys numbered ARGV[1] to ARGV[2]. They cover every type and the encodings that
-- servers use for them: small and large values, text and numbers, with and without expiration. Half
-- of the keys are strings, and one collection in a thousand is large.
local expiring = redis.call('command', 'info', 'hpexpire')[1]
local soon = 4000000000000

-- half returns true for half of the keys that each generator creates.
local function half(i) return math.floor(i / 10) % 2 == 0 end

local function size(i, large)
  if i % 20000 < 20 then return large end
  return 1 + i % 13
end

local makers = {
  function(key, i) redis.call('set', key, i * 7919) end,
  function(key, i) redis.call('set', key, 'session:' .. redis.sha1hex(i)) end,
  function(key, i) redis.call('set', key, string.rep('{"user":' .. i .. '},', 1 + i % 40)) end,
  function(key, i)
    for n = 1, size(i, 3000) do redis.call('hset', key, 'field:' .. n, i * n, n, redis.sha1hex(i + n)) end
    if expiring and i % 3 == 0 then redis.call('hpexpireat', key, soon + i, 'fields', 1, 'field:1') end
  end,
  function(key, i)
    for n = 1, size(i, 5000) do redis.call('rpush', key, n % 2 == 0 and i + n or 'job ' .. i .. ' ' .. n) end
  end,
  function(key, i) redis.call('set', key, 'token ' .. i, 'pxat', soon + i) end,
  function(key, i)
    for n = 1, size(i, 5000) do redis.call('sadd', key, half(i) and i * n or 'member ' .. i * n) end
  end,
  function(key, i) redis.call('set', key, i % 10) end,
  function(key, i)
    for n = 1, size(i, 5000) do redis.call('zadd', key, n * i / 8, 'player ' .. n) end
    if half(i) then redis.call('pexpireat', key, soon + i) end
  end,
  function(key, i)
    for n = 1, size(i, 500) do redis.call('xadd', key, i .. '-' .. n, 'temperature', n, 'place', 'room ' .. i % 100) end
    if half(i) then
      redis.call('xgroup', 'create', key, 'readers', 0)
      redis.call('xreadgroup', 'group', 'readers', 'ada', 'count', 2, 'streams', key, '>')
    end
  end,
}

for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do
  makers[1 + i % #makers]('key:' .. i, i)
end
