"""Shared helpers for the search programs, which run all of their checks and count how many pass."""

import os
import re
import sys

from check import done

results = []


def use_environment(library):
    """Makes later imports use the environment that install.sh created for this library."""
    version = f'python{sys.version_info.major}.{sys.version_info.minor}'
    sys.path.insert(0, os.path.join(sys.prefix, '..', library, 'lib', version, 'site-packages'))


def check(name, want, run):
    """Compares run's result with a value or regular expression. If run raises, the result is "error: " plus the message."""
    try:
        got = run()
    except Exception as e:
        got = f'error: {type(e).__name__} {e}'
    results.append(bool(want.search(str(got))) if isinstance(want, re.Pattern) else got == want)
    if not results[-1]:
        print(f'FAIL {name}: got {got!r}, want {want!r}', flush=True)


def finish():
    print(f'{sum(results)} of {len(results)} checks pass', flush=True)
    if not all(results):
        os._exit(1)
    done()
