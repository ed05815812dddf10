#!/usr/bin/env python3
"""Compares vega-client memory with redis-cli --memkeys, and measures how much the scan delays another client.

  bench/memscan.py VEGA-BIN-DIR REDIS-BIN-DIR

Every key has a unique prefix, which is the worst case for the scan. The other client alternates between
GET and SET, one request at a time. Periods with and without a scan are interleaved, so that background
noise affects both equally.

The script exits with status 1 unless the scan is at least five times as fast as redis-cli and the other
client's p99 latency at most doubles.
"""
import argparse
import contextlib
import json
import os
import socket
import statistics
import subprocess
import tempfile
import time

ROUNDS = 5


def start(stack, command, port, keys):
    """Starts and fills a server. Returns a function that sends a command and returns the reply."""
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    server = stack.enter_context(subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT))
    stack.callback(server.kill)

    def call(line):
        conn.sendall(line + b'\r\n')
        return conn.recv(4096)

    while True:
        assert server.poll() is None, f'{command[0]} exited'
        with contextlib.suppress(ConnectionError):
            conn = stack.enter_context(socket.create_connection(('127.0.0.1', port)))
            if call(b'DBSIZE') == b':0\r\n':
                break
        time.sleep(0.1)
    for first in range(0, keys, 500):
        pairs = (b'app%d:%d:name %064d' % (i % 10, i, i) for i in range(first, min(first + 500, keys)))
        assert call(b'MSET ' + b' '.join(pairs)) == b'+OK\r\n'
    return call


def timed(command):
    began = time.perf_counter()
    output = subprocess.check_output(command)
    return time.perf_counter() - began, output


def latencies(call, command):
    """Returns the latencies of requests, in microseconds, while a command runs."""
    found = []
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
        while process.poll() is None:
            for i in range(100):
                began = time.perf_counter()
                call(b'GET other:%d' % (i - 1) if i % 2 else b'SET other:%d v' % i)
                found.append((time.perf_counter() - began) * 1e6)
    assert process.returncode == 0
    return found


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument('vega', type=os.path.abspath)
    parser.add_argument('redis', type=os.path.abspath)
    parser.add_argument('--keys', type=int, default=1_000_000)
    parser.add_argument('--port', type=int, default=22100, help='first of two consecutive ports to use')
    args = parser.parse_args()
    address, redis_port = f'127.0.0.1:{args.port}', str(args.port + 1)
    scan = [f'{args.vega}/vega-client', '--addr', address, '--json', 'memory']

    with contextlib.ExitStack() as stack:
        start(stack, [f'{args.redis}/redis-server', '--port', redis_port, '--save', ''], args.port + 1, args.keys)
        theirs, _ = timed([f'{args.redis}/redis-cli', '-p', redis_port, '--memkeys'])
    with contextlib.ExitStack() as stack:
        server = [f'{args.vega}/vega-server', '--in-memory', '--addr', address, '--admin-addr', '']
        call = start(stack, server, args.port, args.keys)
        runs = [timed(scan) for _ in range(ROUNDS)]
        assert all(json.loads(output)['keys'] == args.keys for _, output in runs)
        ours = statistics.median(seconds for seconds, _ in runs)
        quiet, scanning = [], []
        for _ in range(ROUNDS):
            quiet += latencies(call, ['sleep', '1'])
            scanning += latencies(call, scan)

    before, during = (statistics.quantiles(each, n=100)[-1] for each in (quiet, scanning))
    print(f'redis-cli --memkeys {theirs:.2f} s, vega-client memory {ours:.2f} s: {theirs / ours:.1f} times as fast')
    print(f'p99 of another client {before:.0f} µs, during a scan {during:.0f} µs: {during / before:.2f} times as long')
    return int(theirs < 5 * ours or during > 2 * before)


if __name__ == '__main__':
    raise SystemExit(main())
