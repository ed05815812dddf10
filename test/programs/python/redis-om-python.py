# redis-om: hash and JSON models with migration, queries, sorting and pagination
# Generate primary keys here, because the library cannot generate them with pydantic 2.13.
import os

from check import URL
from search import check, finish, use_environment

use_environment('redis-om')
os.environ['REDIS_OM_URL'] = URL
from typing import List
from redis_om import EmbeddedJsonModel, Field, HashModel, JsonModel, Migrator

class Customer(HashModel):
    email: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    number: int = Field(index=True)
    bio: str = Field(index=True, full_text_search=True, default='')

class Address(EmbeddedJsonModel):
    city: str = Field(index=True)

class Member(JsonModel):
    email: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    number: int = Field(index=True)
    bio: str = Field(index=True, full_text_search=True, default='')
    skills: List[str] = Field(index=True)
    address: Address

check('migrate', None, lambda: Migrator().run())
check('migrate again', None, lambda: Migrator().run())
for M in Customer, Member:
    def test(name, *rest): check(f'{M.__name__} {name}', *rest)
    def ages(*where): return sorted(m.age for m in M.find(*where).all())
    for n in range(25):
        more = dict(skills=['go', f'skill {n}'], address=Address(pk='a', city=f'town-{n}')) if M is Member else {}
        M(pk=f'p{n}', email=f'a-b.{n}:c@example.org', age=n, number=2**53 + 2 * n + (n == 1) * -1, bio='likes running' if n == 3 else 'sits', **more).save()
    test('punctuation', [7], lambda: ages(M.email == 'a-b.7:c@example.org'))
    test('all', list(range(25)), ages)
    test('and, not', [0, 2], lambda: ages((M.age < 3) & ~(M.age == 1)))
    test('or', [0, 24], lambda: ages((M.age < 1) | (M.age >= 24)))
    test('one of', [1, 2], lambda: ages(M.email << ['a-b.1:c@example.org', 'a-b.2:c@example.org']))
    test('starts with', [9], lambda: ages(M.email.startswith('a-b.9')))
    test('ends with', [4], lambda: ages(M.email.endswith('.4:c@example.org')))
    test('contains', [5], lambda: ages(M.email.contains('.5:')))
    test('stem', [3], lambda: ages(M.bio % 'run'))
    test('two words', [3], lambda: ages(M.bio % 'running likes'))
    test('count', 25, lambda: M.find().count())
    test('sorted page', [22, 21], lambda: [m.age for m in M.find().sort_by('-age').page(2, 2)])
    test('quirk: integers are doubles', [0, 1], lambda: ages(M.number == 2**53 + 1))
check('list', [6], lambda: ages(Member.skills << ['skill 6']))
check('nested', [8], lambda: ages(Member.address.city == 'town-8'))
finish()
