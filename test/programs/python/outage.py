# Subscribes to a channel and keeps publishing to it. See ../outage.go.
import contextlib
import itertools
import os
import sys
import time

import redis

channel = sys.argv[1]
client = redis.from_url(os.environ['REDIS_URL'])
subscriber = client.pubsub(ignore_subscribe_messages=True)
for number in itertools.count(1):
    time.sleep(0.05)
    # As with Redis, a subscriber has to survive lost connections, but no other errors.
    with contextlib.suppress(redis.ConnectionError, redis.TimeoutError):
        if not subscriber.subscribed:
            subscriber.subscribe(channel)
        while message := subscriber.get_message():
            print('ok', int(message['data']), flush=True)
    with contextlib.suppress(redis.RedisError):
        client.publish(channel, number)
