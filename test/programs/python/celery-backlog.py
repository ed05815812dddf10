"""Purges a Celery backlog while a worker is running. The argument is the number of tasks."""
import subprocess
import sys
import time

from celery import Celery
from check import URL, done, equal
from redis import Redis

app = Celery('tasks', broker=URL, backend=URL)


@app.task
def mail(text):
    time.sleep(0.05)
    return len(text)


if sys.argv[1] == 'worker':
    app.worker_main(['worker', '--pool=solo', '--without-mingle', '--loglevel=WARNING'])
tasks, redis = int(sys.argv[1]), Redis.from_url(URL)

# Copying one message and assigning new IDs is much faster than calling delay for every task.
first = mail.delay('x' * 500)  # with its headers, the message is larger than 1.5 kB
message = redis.lindex('celery', 0).decode()
for start in range(0, tasks, 1000):
    redis.lpush('celery', *[message.replace(first.id, str(i)).replace('"delivery_tag": "', f'"delivery_tag": "{i}-')
                            for i in range(start, start + 1000)])
subprocess.Popen([sys.executable, __file__, 'worker'])
equal('the first task', first.get(), 500)
equal('purge', app.control.purge() > tasks / 2, True)
equal('a task after the purge', mail.delay('last').get(), 4)
equal('waiting', redis.llen('celery'), 0)
done()
