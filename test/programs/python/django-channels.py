# python3-channels-redis: messages to a channel and to a group, over sorted sets and over Pub/Sub
import asyncio

from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer
from check import URL, done, equal


async def chat(name, layer):
    a, b = await layer.new_channel(), await layer.new_channel()
    await layer.group_add('room', a)
    await layer.group_add('room', b)
    await layer.send(a, {'type': 'one'})
    equal(f'{name}: channel', await layer.receive(a), {'type': 'one'})
    await layer.group_send('room', {'type': 'all'})
    equal(f'{name}: group', [await layer.receive(a), await layer.receive(b)], [{'type': 'all'}] * 2)
    await layer.flush()  # the sorted set layer runs a script that declares no keys


async def main():
    await chat('sorted sets', RedisChannelLayer(hosts=[URL]))
    await chat('Pub/Sub', RedisPubSubChannelLayer(hosts=[URL]))
    done()


asyncio.run(main())
