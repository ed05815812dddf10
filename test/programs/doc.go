// Command programs tests VegaDB with the libraries and tools that people use with Redis. Each one
// is exercised by a small script, called a program, that uses the library's main features and
// checks the results.
//
//	make programs                                # run all, on a single node and on a cluster
//	make programs ARGS="bullmq celery"           # run the named programs
//	make programs ARGS="--addr 127.0.0.1:6379"   # validate the programs against another, empty server
//	make programs ARGS=--update-docs             # write the results to test/programs/RESULTS.md
//
// The cluster has three nodes and 12 partitions (see --nodes and --partitions). As soon as a
// program has written its first key, the leader of partition 0, which is also the transaction
// coordinator, is killed with SIGKILL. The program is connected to another node and must still
// pass. Use --kill=false to leave the leader running. The exit code is 1 if a program fails that
// the docs list as passing.
//
// Programs that subscribe to channels, such as Celery, Bull and Socket.IO, run a third time through
// a router in front of the cluster, again while the leader is killed.
//
// Programs whose names end in -cluster are Redis Cluster clients. They connect to the node's Redis
// Cluster port and, like any real application, retry commands that fail while there is no leader.
// With --addr, they need a server in cluster mode.
//
// # Writing a program
//
// A program is a file in one of the directories c, golang, node, php, python, ruby and shell. The
// first line of a script names the library and describes what the program checks:
//
//	// bullmq: jobs with retries, delays and priorities
//
// The program runs in a temporary directory against an empty database, and receives the server's
// address in REDIS_HOST, REDIS_PORT and REDIS_URL. Its last line of output must be PASS, or FAIL
// followed by the reason. install.sh installs pinned versions of the libraries.
//
// # Failover
//
// "make programs-failover" measures whether job queues lose jobs. Producers enqueue jobs and
// workers run them while one node after another, usually the leader, is killed and restarted 3
// seconds later. A job counts as lost if the producer's library accepted it and it never runs. The
// test runs on these groups of servers:
//
//   - router: VegaDB, with clients connected through a router.
//   - spared: VegaDB, with clients connected to a node that is never killed.
//   - nodes: VegaDB, with clients connected to any of the nodes.
//   - redis: Redis with a replica and Sentinel, killed on the same schedule.
//   - redis-calm: the same, but the next kill waits until the replica has resynchronized.
//
// --rate runs the same producers and workers without failures, and prints the jobs per second.
//
// # Other tests
//
// "make programs" also includes the following tests.
//
// "make programs-backlog" loads five queue libraries with 200,000 jobs of 1.5 kB each, on Redis, on
// a single node and on three nodes. Each library then runs its own bulk operations while its
// workers are active.
//
// "make programs-sentinel" takes the Sentinel clients of six libraries through leader transfers, a
// graceful shutdown, a kill and a freeze. In every case the clients must resume without losing a
// write. In the first two cases, no write may be applied twice.
//
// "make programs-outage" takes away a cluster's majority for 90 seconds. Subscribers of four
// libraries and a rate limiter start before and during the outage, at a node and at a router, and
// all of them must work afterward without a restart.
//
// The test in growth_test.go keeps clients connected to a single node while it grows into a cluster
// of five. To compare BullMQ's throughput on a default cluster, before and after growth, with its
// throughput on one partition, run:
//
//	make programs ARGS="--growth --rate 5s"
package main
