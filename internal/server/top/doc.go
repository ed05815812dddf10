// Package top finds the busiest clients, commands and keys of a cluster, for vega-client top and the
// console's Clients page.
//
// Every node and router has a [Sampler], which measures the clients that are connected to it.
// Connections on which a node or router forwards requests are left out, so a request counts once,
// for its real client. The node that a viewer asks collects the answers of all servers, combines them
// with [Merge], and removes what the viewer may not see with [Restrict]:
//
//	viewer ─▶ (router ─▶) node ─┬─▶ every node, as a peer call
//	                            └─▶ every router, as the reply to its poll
//
// # Overhead
//
// A Sampler measures only from the first query until watchTime after the last. At other times, it
// costs one atomic load per batch of commands. While it measures, connections add the durations that
// they already know to atomic counters (metrics.Usage), and take a lock only when they close.
//
// # Memory
//
// Besides a few counters per connection and per command, a Sampler holds at most maxClosedGroups
// clients whose connections have closed, and its last answer. An answer lists at most maxClients
// clients for each of three orders, and maxKeys keys.
package top
