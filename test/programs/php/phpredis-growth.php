<?php
// Uses phpredis to send transactions whose keys span many slots, until a file named stop exists. It
// never retries. An ioredis client increments the same keys concurrently, so a non-atomic
// transaction would return counters that differ.
require __DIR__ . '/check.php';

$keys = str_split('abcdefgh');
$r = new Redis();
$r->connect(HOST, (int) PORT, 60, null, 0, 60);
$r->client('setname', 'phpredis');
for (; !file_exists('stop'); usleep(2000)) {
    $r->multi();
    foreach ($keys as $key) {
        $r->incr($key);
    }
    $sums = $r->exec();
    if (!is_int($sums[0] ?? null) || $sums !== array_fill(0, count($keys), $sums[0])) {
        throw new Exception(json_encode($sums));
    }
    touch('ran');
}
done();
