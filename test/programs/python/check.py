"""Shared helpers for the Python programs: the server's address, and checks that exit on failure."""

import os
import sys
import traceback

HOST, PORT, URL = os.environ['REDIS_HOST'], int(os.environ['REDIS_PORT']), os.environ['REDIS_URL']
last = 'start'


def fail(kind, error, trace):
    traceback.print_exception(kind, error, trace)
    print(f'FAIL after "{last}": {kind.__name__}: {error}', flush=True)
    os._exit(1)


sys.excepthook = fail


def equal(name, got, want):
    global last
    if got != want:
        raise AssertionError(f'{name}: got {got!r}, want {want!r}')
    last = name
    print('ok', name, flush=True)


def done():
    print('PASS', flush=True)
    os._exit(0)
