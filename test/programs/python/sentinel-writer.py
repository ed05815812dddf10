# Pushes numbers to a list through Sentinel, with the options that the docs recommend. See ../sentinel.go.
import itertools
import sys
import time

import redis

name, *addresses = sys.argv[2:]
sentinels = [(host, int(port)) for host, port in (address.split(':') for address in addresses)]
sentinel = redis.Sentinel(sentinels, socket_timeout=5, sentinel_kwargs={'socket_timeout': 3, 'retry': None})
client = sentinel.master_for('mymaster')
for number in itertools.count(1):
    try:
        client.rpush(name, number)
        print('ok', number, flush=True)
    except redis.RedisError as error:
        print('write failed:', error, flush=True)
    time.sleep(0.01)
