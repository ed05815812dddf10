// Package realredis starts a real redis-server for tests that compare VegaDB with it.
//
// The program is the one that REDIS_SERVER names, or redis-server in PATH.
// `make test-redis` installs it and sets REDIS_SERVER.
package realredis
