"""What the programs for search share. They run all their checks, and count those that pass."""

import os
import re
import sys

from check import done

results = []


def use_environment(library):
    """Makes later imports use the environment that install.sh has created for this library alone."""
    version = f'python{sys.version_info.major}.{sys.version_info.minor}'
    sys.path.insert(0, os.path.join(sys.prefix, '..', library, 'lib', version, 'site-packages'))


def check(name, want, run):
    """Compares what run returns, or "error: " and the text of its error, with a value or a regular expression."""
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
