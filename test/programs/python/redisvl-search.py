# redisvl: filters, vector and text queries on hashes and JSON; the semantic cache, message history and router
from check import URL
from search import check, finish, use_environment

use_environment('redisvl')
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.extensions.message_history import MessageHistory, SemanticMessageHistory
from redisvl.extensions.router import Route, SemanticRouter
from redisvl.index import SearchIndex
from redisvl.query import AggregateHybridQuery, CountQuery, FilterQuery, MultiVectorQuery, TextQuery, Vector, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.redis.utils import array_to_buffer
from redisvl.utils.vectorize import CustomVectorizer

def embed(text, **_): return [text.count(w) + .01 for w in ('cat', 'dog', 'fish', 'bird')]
def users(rows): return [r['user'] for r in rows]

for storage in 'hash', 'json':
    def test(name, *rest): check(f'{storage} {name}', *rest)
    index = SearchIndex.from_dict({'index': {'name': storage, 'prefix': storage, 'storage_type': storage}, 'fields': [
        {'name': 'user', 'type': 'tag'}, {'name': 'note', 'type': 'tag', 'attrs': {'index_missing': True, 'index_empty': True}},
        {'name': 'job', 'type': 'text', 'attrs': {'sortable': True}}, {'name': 'age', 'type': 'numeric', 'attrs': {'sortable': True}},
        {'name': 'place', 'type': 'geo'},
        {'name': 'v', 'type': 'vector', 'attrs': {'algorithm': 'hnsw' if storage == 'hash' else 'flat', 'dims': 4, 'distance_metric': 'cosine'}}]}, redis_url=URL)
    test('absent', False, index.exists)
    index.create(overwrite=True)
    def row(user, job, age, place='0,0', **more):
        return dict(user=user, job=job, age=age, place=place, v=array_to_buffer(embed(job), 'float32') if storage == 'hash' else embed(job), **more)
    A = 'a-b.c:d@e'
    index.load([row('bo', 'cat and dog trainer', 2, note=''), row(A, 'cat sitter', 1, '10,50')] + [row(f'u{n}', 'fish farmer', n, note='x') for n in range(10, 33)], id_field='user', ttl=600)
    R, cat = dict(return_fields=['user']), embed('cat')
    for name, want, where in [('tag', [A], Tag('user') == A), ('missing', [A], Tag('note').is_missing()), ('range', ['bo'], (Num('age') > 1) & (Num('age') < 9)),
                              ('phrase', [A], Text('job') == 'cat sitter'), ('suffix', ['bo'], Text('job') % '*ainer'), ('geo', [A], Geo('place') == GeoRadius(10, 50, 5, 'km'))]:
        test(name, want, lambda: users(index.query(FilterQuery(where, **R))))
    test('an empty tag is no filter', 25, lambda: index.query(CountQuery(Tag('user') == '')))
    test('KNN', [A, 'bo'], lambda: users(index.query(VectorQuery(cat, 'v', num_results=2, **R))))
    test('KNN with a policy', ['bo'], lambda: users(index.query(VectorQuery(cat, 'v', num_results=1, filter_expression=Num('age') > 1, hybrid_policy='BATCHES', batch_size=5, **R))))
    if storage == 'hash':
        test('EF_RUNTIME', [A], lambda: users(index.query(VectorQuery(cat, 'v', num_results=1, ef_runtime=50, **R))))
        test('EPSILON', [A], lambda: users(index.query(VectorRangeQuery(cat, 'v', distance_threshold=.1, epsilon=.05, **R))))
    test('radius', [A, 'bo'], lambda: users(index.query(VectorRangeQuery(cat, 'v', distance_threshold=.4, **R))))
    test('text', [A, 'bo'], lambda: users(index.query(TextQuery('cat sitter', 'job', stopwords=None, **R))))
    test('text with weights', ['bo', A], lambda: users(index.query(TextQuery('trainer sitter', {'job': 2.0}, text_weights={'trainer': 9.0}, stopwords=None, **R))))
    test('text and vector', A, lambda: users(index.query(AggregateHybridQuery('sitter', 'job', cat, 'v', stopwords=None, **R)))[0])
    test('several vectors', A, lambda: users(index.query(MultiVectorQuery([Vector(vector=cat, field_name='v')], **R)))[0])
    test('pages', 25, lambda: len({u for page in index.paginate(FilterQuery(**R), page_size=7) for u in users(page)}))
    test('batch', [[A], ['bo']], lambda: [users(r) for r in index.batch_query([FilterQuery(Num('age') == n, **R) for n in (1, 2)])])
    def shape(index): return {n: f.attrs.model_dump(exclude={'unf'}) for n, f in index.schema.fields.items()}
    test('from_existing', shape(index), lambda: shape(SearchIndex.from_existing(storage, redis_url=URL)))
    test('clear', 25, index.clear)
    test('delete', False, lambda: index.delete() or index.exists())

E = dict(vectorizer=CustomVectorizer(embed), redis_url=URL)
cache = SemanticCache('cache', ttl=600, distance_threshold=.1, **E)
cache.store('my cat', 'purr')
check('cache hit', ['purr'], lambda: [h['response'] for h in cache.check('a cat')])
check('cache miss', [], lambda: cache.check('a dog'))
check('cache opened again', 1, lambda: len(SemanticCache('cache', **E).check('cat')))
for kind, more in (MessageHistory, dict(redis_url=URL)), (SemanticMessageHistory, E):
    history = kind(kind.__name__, **more)
    for text in 'cat', 'dog', 'fish': history.add_message({'role': 'user', 'content': text})
    check(kind.__name__, ['dog', 'fish'], lambda: history.get_recent(top_k=2, as_text=True))
check('relevant messages', ['dog'], lambda: history.get_relevant('dog', as_text=True))
routes = [Route(name='land', references=['cat', 'dog'], distance_threshold=.3), Route(name='sea', references=['fish'], distance_threshold=.3)]
router = SemanticRouter('router', routes, **E)
check('route', 'sea', lambda: router('a fish').name)
check('no route', None, lambda: router('a bird').name)
check('router opened again', 'land', lambda: SemanticRouter('router', routes, **E)('dog').name)
finish()
