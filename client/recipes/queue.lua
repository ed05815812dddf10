#!lua flags=allow-oom
-- This script takes, waits for or gives up one of a set of permits. A lock is a single permit.
-- The package documentation describes the keys. The script runs even on a full node, because the
-- holder of a lock may be the program that frees memory.
--
-- KEYS[1] is the queue, and the other keys are the permits. All times are in milliseconds.
-- The reply is {permit, ticket, delay, rank}: the position of the permit that the caller now holds,
-- counted from 1, or else 0, the caller's ticket, the time until its next check, and the number of
-- waiters ahead of it.
local queue = KEYS[1]
local action, prefix, id, value, ttl = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local delay, ticket = tonumber(ARGV[6]), tonumber(ARGV[7])
local callerRank = 0

local function leaseKey(waiter) return prefix .. 'waiter:' .. waiter end
local function wakeKey(waiter) return prefix .. 'wake:' .. waiter end

-- waiterAt returns the waiter at a rank, after dropping those whose leases have expired.
local function waiterAt(rank)
  while true do
    local waiter = redis.call('ZRANGE', queue, rank, rank)[1]
    if not waiter or redis.call('EXISTS', leaseKey(waiter)) == 1 then return waiter end
    redis.call('ZREM', queue, waiter)
  end
end

-- isAmongFirst reports whether fewer than n waiters are ahead of the caller.
local function isAmongFirst(n)
  for rank = 0, n - 1 do
    local waiter = waiterAt(rank)
    if not waiter or waiter == id then return true end
  end
  return false
end

-- extendQueue keeps the queue for at least as long as the caller's lease. Waiters far from the front
-- rarely run this script, and learn from the queue's expiry that all those at the front have crashed.
local function extendQueue()
  if redis.call('PTTL', queue) < 2 * delay then redis.call('PEXPIRE', queue, 2 * delay) end
end

-- enqueue adds the caller to the queue or renews its lease. Tickets follow the clock, so that a
-- waiter whose lease expired in an outage returns to its place even if the queue has been emptied.
local function enqueue()
  if ticket == 0 then
    local now = redis.call('TIME')
    local last = tonumber(redis.call('ZRANGE', queue, -1, -1, 'WITHSCORES')[2] or 0)
    ticket = math.max(now[1] * 1000 + math.floor(now[2] / 1000), last + 1)
  end
  redis.call('ZADD', queue, ticket, id)
  callerRank = redis.call('ZRANK', queue, id)
  delay = math.max(delay, 2 * callerRank) -- thousands of waiters must not keep the server busy
  redis.call('SET', leaseKey(id), 'waiting', 'PX', 2 * delay)
  extendQueue()
  waiterAt(callerRank + 1) -- crashed waiters must not pile up while the lock stays with one holder
end

-- wakeFirst wakes those of the first n waiters that have not been woken since their last check.
local function wakeFirst(n)
  for rank = 0, n - 1 do
    local waiter = waiterAt(rank)
    if not waiter then return end
    if redis.call('GET', leaseKey(waiter)) == 'waiting' then
      redis.call('SET', leaseKey(waiter), 'woken', 'KEEPTTL')
      redis.call('RPUSH', wakeKey(waiter), '')
      redis.call('PEXPIRE', wakeKey(waiter), redis.call('PTTL', leaseKey(waiter)))
    end
  end
end

-- Nobody is woken when a permit expires, or is released by a holder that does not use the queue.
-- The first waiter has to check for that after pollDelay.
local free, mine, pollDelay = {}, nil, math.huge
for i = 2, #KEYS do
  local holder = redis.call('GET', KEYS[i])
  if not holder then
    free[#free + 1] = i
  elseif holder == value then -- also after an attempt whose reply was lost
    mine = i
  elseif holder:sub(1, 1) ~= '+' then
    pollDelay = math.min(pollDelay, 100)
  else
    local left = redis.call('PTTL', KEYS[i])
    if left >= 0 then pollDelay = math.min(pollDelay, left + 10) end
  end
end

if action ~= 'leave' then
  if not mine and isAmongFirst(#free) then mine = table.remove(free, 1) end
  if mine then redis.call('SET', KEYS[mine], value, 'PX', ttl) end
elseif mine then
  redis.call('DEL', KEYS[mine])
  free[#free + 1] = mine
  mine = nil
end

if action == 'wait' and not mine then
  enqueue()
  if waiterAt(#free) == id then delay = math.min(delay, pollDelay) end
elseif redis.call('ZREM', queue, id) == 1 then
  redis.call('DEL', leaseKey(id), wakeKey(id))
  if mine then extendQueue() end
end
wakeFirst(#free)
return {mine and mine - 1 or 0, ticket, delay, callerRank}
