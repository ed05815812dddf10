"""Runs RQ's bulk operations on a backlog while a worker is running. The argument is the number of jobs."""
import subprocess
import sys
import time

from check import URL, done, equal
from redis import Redis
from rq import Queue


def wait(condition):
    while not condition():
        time.sleep(0.05)


jobs, redis = int(sys.argv[1]), Redis.from_url(URL)
queue = Queue(connection=redis)
scheduled, failed = queue.scheduled_job_registry, queue.failed_job_registry

# Copying one job is much faster than calling enqueue for every job.
first = queue.enqueue('time.sleep', 0.1, meta={'text': 'x' * 1500})
for start in range(0, jobs, 1000):
    ids = range(start, start + 1000)
    with redis.pipeline() as pipeline:
        pipeline.eval("for _, id in ipairs(ARGV) do redis.call('COPY', KEYS[1], 'rq:job:' .. id) end", 1, first.key, *ids)
        # RQ promotes only 1,000 jobs per second and retries jobs one at a time, so create only a
        # few jobs in these states.
        pipeline.zadd(failed.key, {ids[0]: 'inf'})
        pipeline.zadd(scheduled.key, {i: 1 for i in ids[1:11]})
        pipeline.rpush(queue.key, *ids[11:])
        pipeline.execute()

worker = subprocess.Popen(['rq', 'worker', '--with-scheduler', '--quiet', '--url', URL])
wait(lambda: first.is_finished and scheduled.count == 0)
subprocess.run(['rq', 'requeue', '--all', '--queue', queue.name, '--url', URL], check=True)
equal('promote and retry all', failed.count, 0)
deleted = queue.empty()
last = queue.enqueue('time.sleep', 0)
wait(lambda: last.is_finished or worker.poll() is not None)
equal('each job has run or is deleted', deleted + queue.finished_job_registry.count, jobs + 2)
done()
