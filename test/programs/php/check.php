<?php
// Shared helpers for the PHP programs: the server's address, and checks that exit on failure.

define('HOST', getenv('REDIS_HOST'));
define('PORT', (int) getenv('REDIS_PORT'));
$last = 'start';

set_exception_handler(function (Throwable $e) {
    global $last;
    echo "FAIL after \"$last\": ", get_class($e), ': ', $e->getMessage(), "\n";
    exit(1);
});

function equal(string $name, mixed $got, mixed $want): void
{
    global $last;
    if ($got !== $want) {
        throw new Exception("$name: got " . json_encode($got) . ', want ' . json_encode($want));
    }
    $last = $name;
    echo "ok $name\n";
}

function done(): void
{
    echo "PASS\n";
}
