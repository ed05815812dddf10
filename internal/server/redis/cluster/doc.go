// Package cluster shows a topology in the form of Redis Cluster: the replies to CLUSTER SLOTS, SHARDS,
// NODES and their relatives. It has no state.
//
// In Redis Cluster, a shard is a master, its slots, and its replicas. A
// node belongs to one shard, and clients rely on that. If CLUSTER SLOTS or SHARDS lists a node as both
// master and replica, go-redis and redis-py skip some masters in a scan and miss keys, and rueidis forgets
// slots.
//
// In VegaDB, each partition has its own leader and replicas. So a node can lead some partitions and follow
// in others. The replies to CLUSTER are therefore simplified:
//
//   - A node that leads partitions is the master of one shard with all slots that it leads. It is never
//     listed as a replica.
//   - A node that leads nothing is listed as a replica of the first shard for which it has all data. If
//     there is none, it is a master without slots.
package cluster
