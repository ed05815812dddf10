# rq: immediate, delayed, dependent and retried jobs; a failed job
import subprocess
import time
from datetime import timedelta

from check import URL, done, equal
from redis import Redis
from rq import Queue, Retry


def finish(job):
    while job.get_status() not in ('finished', 'failed'):
        time.sleep(0.05)
    return job.return_value()


queue = Queue(connection=Redis.from_url(URL))
now = queue.enqueue('operator.add', 1, 2)
after = queue.enqueue('operator.mul', 2, 3, depends_on=now)
later = queue.enqueue_in(timedelta(seconds=1), 'operator.add', 3, 4)
failing = queue.enqueue('operator.truediv', 1, 0, retry=Retry(max=1))
subprocess.Popen(['rq', 'worker', '--with-scheduler', '--quiet', '--url', URL])
equal('now', finish(now), 3)
equal('after another job', finish(after), 6)
equal('later', finish(later), 7)
finish(failing)
failing.refresh()
equal('repeated', failing.retries_left, 0)
equal('failed', queue.failed_job_registry.get_job_ids(), [failing.id])
done()
