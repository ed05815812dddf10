#!/usr/bin/env python3
"""Compares the CPU time of ranked text queries in VegaDB and in SQLite's FTS5. Requires Linux.

  bench/ranking.py ./vega-server [--baseline OLDER-SERVER]

Both engines index the same passages from locally installed documentation, with stemming, and return the
keys and BM25 scores of the top ten matches. For VegaDB, the script sends one query at a time and measures
the whole server process, including networking. SQLite runs in this process, in memory, with an optimized
index.

The exit status is 1 if VegaDB needs more CPU than FTS5 for any kind of query. With --baseline,
it is also 1 if a reply differs from the baseline's, or if the index is more than 1.3 times as large.
"""
import argparse
import collections
import contextlib
import gzip
import pathlib
import random
import re
import socket
import sqlite3
import subprocess
import tempfile
import time

PASSAGE_WORDS = 350
MIN_SECONDS = 0.5  # minimum CPU time per measurement, so that garbage collection is included
STOP_WORDS = set('into such that their then there these they this will with'.split())


def read_passages(folders, count):
    """Returns distinct passages, each titled with the name of its source file."""
    is_text = re.compile(r'(README|NEWS|\.(md|txt|rst|html|pod)|/man\d/.*)(\.gz)?$')
    markup = re.compile(r'<[^<>]*>|&\w+;|\\f.|\\\(..|^\..*', re.MULTILINE)
    paths = sorted(str(p) for folder in folders for p in pathlib.Path(folder).rglob('*'))
    passages = {}
    for path in map(pathlib.Path, filter(is_text.search, paths)):
        if not path.is_file():
            continue
        data = gzip.decompress(path.read_bytes()) if path.suffix == '.gz' else path.read_bytes()
        words = re.findall('[A-Za-z0-9]+', markup.sub(' ', data.decode(errors='replace')))
        for end in range(PASSAGE_WORDS, len(words), PASSAGE_WORDS):
            passages[' '.join(words[end - PASSAGE_WORDS:end])] = path.name.split('.')[0]
            if len(passages) == count:
                return [(title, body) for body, title in passages.items()]
    raise SystemExit(f'found only {len(passages)} passages: name more folders with --text')


def shelves(number):
    """Returns a passage's two tags, which are shared by 10% and 1% of all passages."""
    return f'tenth{number % 10},hundredth{number % 100}'


def make_questions(passages):
    """Returns the query template and word lists for each kind of query."""
    rnd = random.Random(1)
    texts = [[w for w in body.lower().split() if len(w) > 3 and w.isalpha() and w not in STOP_WORDS]
             for _, body in passages]
    counts = collections.Counter(w for text in texts for w in dict.fromkeys(text))
    ranked = [w for w, _ in counts.most_common()]
    inflected = [w for w in ranked[:2000] if w.endswith(('ing', 'ed', 's'))]
    natural = [text[20:27] for text in rnd.sample([t for t in texts if len(t) > 27], 20)]

    def draw(words, length, count):
        return [rnd.sample(words, length) for _ in range(count)]

    return {
        '7 words of a passage': ('{}', natural),
        'the same, in one field': ('@body:({})', natural),
        'the same, optional': ('~@body:({})', natural),
        'the same, with a 10 % filter': ('@body:({}) @shelf:{{tenth3}}', natural),
        'the same, with a 1 % filter': ('@body:({}) @shelf:{{hundredth3}}', natural),
        '7 common words': ('{}', draw(ranked[:50], 7, 10)),
        '5 inflected words': ('{}', draw(inflected, 5, 30)),
        '5 rare words': ('{}', draw(ranked[3000:8000], 5, 200)),
    }


class Vega:
    def __init__(self, cleanup, program, port, partitions, passages):
        folder = cleanup.enter_context(tempfile.TemporaryDirectory())
        command = [program, '--data-dir', folder, '--addr', f'127.0.0.1:{port}',
                   '--admin-addr', f'127.0.0.1:{port + 1}',
                   '--partitions', str(partitions), '--fsync', 'never']
        self.process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT)
        cleanup.callback(self.process.wait)
        cleanup.callback(self.process.kill)
        self.connect(port)
        self.call(*'FT.CREATE passages SCHEMA title TEXT body TEXT shelf TAG'.split())
        for i, (title, body) in enumerate(passages):
            self.call('HSET', i, 'title', title, 'body', body, 'shelf', shelves(i))
        self.search('*', [])  # waits for the index
        info = self.call('FT.INFO', 'passages')
        self.megabytes = float(info[info.index(b'total_index_memory_sz_mb') + 1])

    def connect(self, port):
        for _ in range(100):
            with contextlib.suppress(OSError):
                self.stream = socket.create_connection(('127.0.0.1', port)).makefile('rwb')
                return self.call('DBSIZE')
            time.sleep(0.1)
        raise SystemExit(f'the server does not answer on port {port}: try another --port')

    def call(self, *args):
        self.stream.write(b'*%d\r\n' % len(args))
        for arg in args:
            data = str(arg).encode()
            self.stream.write(b'$%d\r\n%s\r\n' % (len(data), data))
        self.stream.flush()
        return self.read()

    def read(self):
        line = self.stream.readline()
        kind, text = line[:1], line[1:-2]
        if kind in (b'-', b''):
            raise OSError(f'the server has answered {line}')
        if kind == b'*':
            return [self.read() for _ in range(int(text))]
        return self.stream.read(int(text) + 2)[:-2] if kind == b'$' else text

    def search(self, form, words):
        return self.call('FT.SEARCH', 'passages', form.format('|'.join(words)),
                         'NOCONTENT', 'WITHSCORES', 'DIALECT', 2, 'TIMEOUT', 0)

    def cpu(self):
        threads = pathlib.Path(f'/proc/{self.process.pid}/task').glob('*/schedstat')
        return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e9


class FTS5:
    cpu = time.process_time

    def __init__(self, passages):
        self.db = sqlite3.connect(':memory:')
        self.db.execute('CREATE VIRTUAL TABLE p USING fts5(title, body, shelf, tokenize=porter)')
        rows = [(title, body, shelves(i)) for i, (title, body) in enumerate(passages)]
        self.db.executemany('INSERT INTO p VALUES (?, ?, ?)', rows)
        self.db.execute("INSERT INTO p(p) VALUES ('optimize')")
        self.db.commit()

    def search(self, form, words):
        query = ' OR '.join(words)
        if '@body' in form:
            query = f'body:({query})'
        if '@shelf' in form:
            query += ' AND shelf:' + form.split('@shelf:')[1].strip('{}')
        statement = 'SELECT rowid, bm25(p) FROM p WHERE p MATCH ? ORDER BY 2 LIMIT 10'
        return self.db.execute(statement, [query]).fetchall()


def measure(engine, form, questions, seconds=MIN_SECONDS):
    """Returns the mean CPU time per query in microseconds, and the replies."""
    start = engine.cpu()
    replies = []
    while not replies or engine.cpu() - start < seconds:
        replies += [engine.search(form, words) for words in questions]
    return (engine.cpu() - start) / len(replies) * 1e6, replies[:len(questions)]


def main(cleanup):
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('server')
    parser.add_argument('--baseline')
    parser.add_argument('--text', nargs='+', default=['/usr/share/doc', '/usr/share/man'])
    parser.add_argument('--passages', type=int, default=8000)
    parser.add_argument('--partitions', type=int, default=1)
    parser.add_argument('--port', type=int, default=7700)
    options = parser.parse_args()

    passages = read_passages(options.text, options.passages)
    fts5 = FTS5(passages)
    vega = Vega(cleanup, options.server, options.port, options.partitions, passages)
    print(f'{len(passages)} passages, SQLite {sqlite3.sqlite_version}, index {vega.megabytes:.1f} MiB')
    failed = False
    if options.baseline:
        baseline = Vega(cleanup, options.baseline, options.port + 10, options.partitions, passages)
        print(f'index of the baseline {baseline.megabytes:.1f} MiB')
        failed = vega.megabytes > 1.3 * baseline.megabytes
    for kind, (form, questions) in make_questions(passages).items():
        theirs, _ = measure(fts5, form, questions)
        ours, replies = measure(vega, form, questions)
        failed |= ours > theirs
        line = f'{kind:30} VegaDB {ours:6.0f} us, FTS5 {theirs:6.0f} us, ratio {ours / theirs:.2f}'
        if options.baseline:
            before, expected = measure(baseline, form, questions, seconds=0)
            failed |= replies != expected
            line += f'; baseline {before / theirs:.2f}, equal replies: {replies == expected}'
        print(line, flush=True)
    return failed


if __name__ == '__main__':
    with contextlib.ExitStack() as stack:
        raise SystemExit(main(stack))
