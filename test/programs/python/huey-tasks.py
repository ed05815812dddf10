# huey: immediate, delayed and retried tasks; a lock
from check import HOST, PORT, done, equal
from huey import RedisHuey

huey = RedisHuey('tasks', host=HOST, port=PORT)
tries = []


@huey.task()
def add(a, b):
    return a + b


@huey.task(retries=1)
def unsure():
    tries.append(1)
    return 1 // (len(tries) - 1)


worker = huey.create_consumer(workers=2, initial_delay=0.01, scheduler_interval=1)
worker.start()
equal('now', add(1, 2)(blocking=True, timeout=50), 3)
equal('later', add.schedule((3, 4), delay=1)(blocking=True, timeout=50), 7)
result = unsure()
while len(tries) < 2:
    pass
equal('lock', huey.lock_task('lock').acquire(), True)
equal('locked', huey.is_locked('lock'), True)
done()
