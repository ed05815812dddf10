// Command programs runs real programs on VegaDB: libraries and tools that people use with Redis,
// each in a small script that does the library's main job and checks the results.
//
//	make programs                                  all, on one node and on a cluster
//	make programs ARGS="bullmq celery"             some
//	make programs ARGS="--addr 127.0.0.1:6379"     on another server, which must be empty: are the programs right?
//	make programs ARGS=--update-docs               write the results into test/programs/RESULTS.md
//
// The cluster has three nodes and 12 partitions (--nodes, --partitions). When a program has written
// its first key, the leader of partition 0, which is the coordinator, is killed (kill -9). The program
// uses another node, and has to pass all the same; --kill=false leaves the leader alive. The exit code
// is 1 if a program fails that passes according to the docs.
//
// Programs that subscribe to channels, such as Celery, Bull and Socket.IO, run a third time: through a router in
// front of that cluster, again while the leader is killed.
//
// Programs whose names end in -cluster are cluster clients. They use the node's Redis Cluster port, and retry a
// command that fails while there is no leader, as an application has to. With --addr, they need a
// server in cluster mode.
//
// A program is a file in c, golang, node, php, python, ruby or shell. The first line of a script
// has the library's name and what the program checks:
//
//	// bullmq: jobs with retries, delays and priorities
//
// It gets the server's address in REDIS_HOST, REDIS_PORT and REDIS_URL, a temporary folder to work
// in, and an empty database. The last line that it prints is PASS, or FAIL with the reason.
// install.sh installs the libraries in fixed versions.
//
// make programs-failover tests queues instead. Producers enqueue jobs and workers run them, while
// one node after the other, mostly the leader, is killed and started again 3 seconds later. A job
// is lost if the producer's library has accepted it and it never runs. The groups are VegaDB
// through a router (router), at a node that is not killed (spared) and at all nodes (nodes), and Redis
// with a replica and Sentinel: with the same killing (redis), and when the next node is only killed
// after the replica has all data again (redis-calm).
//
// make programs-backlog, a part of make programs, gives five queues 200,000 jobs of 1.5 kB each, on Redis,
// one node and three. Each library then runs its own bulk operations while its workers are active.
//
// make programs-sentinel, another part, runs the Sentinel clients of six libraries through leader transfers, an
// orderly stop, a kill and a freeze. All must resume and lose nothing, and the first two must repeat no write.
//
// make programs also runs the test in growth_test.go: clients keep their connections to one node while
// it grows to five. make programs ARGS="--growth --rate 5s" compares BullMQ's rate on a default
// cluster, also after growth, with that on one partition.
//
// make bench-peers ROWS=jobs,cluster-jobs runs the same producers and
// workers without failures, and compare jobs per second.
package main
