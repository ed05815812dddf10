// Package realredis starts a real redis-server for tests that compare VegaDB's behavior with Redis.
//
// It runs the binary named by the REDIS_SERVER environment variable, or else the redis-server found
// in PATH. `make test-redis` installs Redis and sets REDIS_SERVER.
package realredis
