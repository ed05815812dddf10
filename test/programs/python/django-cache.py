# django: the cache with multi-key operations and a lock-free counter; sessions; database 1
import django
from check import URL, done, equal
from django.conf import settings

BACKEND = 'django.core.cache.backends.redis.RedisCache'
settings.configure(
    CACHES={'default': {'BACKEND': BACKEND, 'LOCATION': URL}, 'one': {'BACKEND': BACKEND, 'LOCATION': URL + '/1'}},
    SESSION_ENGINE='django.contrib.sessions.backends.cache')
django.setup()
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache, caches

cache.set('a', {'n': 1}, 60)
equal('get', cache.get('a'), {'n': 1})
equal('add', cache.add('a', 2), False)
cache.set('n', 1)
equal('incr', cache.incr('n'), 2)
equal('touch', cache.touch('a', 100), True)
equal('set_many', cache.set_many({'x': 1, 'y': 2}, 60), [])
equal('get_many', cache.get_many(['a', 'x', 'y']), {'a': {'n': 1}, 'x': 1, 'y': 2})
cache.delete_many(['x', 'y'])
equal('delete_many', cache.has_key('x'), False)
session = SessionStore()
session['user'] = 7
session.save()
equal('session', SessionStore(session.session_key)['user'], 7)
equal('nothing in database 1', caches['one'].get('a'), None)
caches['one'].set('b', 1)
cache.clear()
equal('clear', [cache.get('a'), caches['one'].get('b')], [None, 1])
done()
