# celery: immediate, delayed and retried tasks; a chord; pinging the worker
import subprocess
import sys

from celery import Celery, chord
from check import URL, done, equal

app = Celery('tasks', broker=URL, backend=URL)


@app.task
def add(a, b):
    return a + b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True, max_retries=1)
def unsure(self):
    if self.request.retries == 0:
        raise self.retry(countdown=0.1)
    return 'second try'


if sys.argv[1:] == ['worker']:
    app.worker_main(['worker', '--pool=threads', '--concurrency=2', '--loglevel=WARNING'])
subprocess.Popen([sys.executable, __file__, 'worker'])
equal('now', add.delay(1, 2).get(), 3)
equal('later', add.apply_async((3, 4), countdown=1).get(), 7)
equal('repeated', unsure.delay().get(), 'second try')
equal('chord', chord([add.s(i, i) for i in range(3)])(total.s()).get(), 6)
equal('ping', [list(reply.values()) for reply in app.control.ping(timeout=5)], [[{'ok': 'pong'}]])
done()
