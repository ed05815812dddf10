// Package console implements the web console, which gives operators live charts, events, a key
// browser, slow commands and cluster administration. The admin server serves it at / and under
// /console/.
//
//	c := console.New(console.Options{Source: node, Access: access, …})
//	defer c.Close()
//	adminServer.Attach(adminport.Options{State: node.State, Console: c, …})
//
// The front end is plain JavaScript in the page directory, which is embedded in the binary. It does
// not load anything from other servers, and its Content-Security-Policy forbids doing so. It uses
// these endpoints:
//
//	GET  /                      the page
//	GET  /console/page/…        the page's static files
//	GET  /console/live          recent samples and events from all nodes, and the user's permissions
//	GET  /console/cluster       nodes, partitions, moves, and differences between nodes
//	GET  /console/activity      hot keys on all nodes
//	GET  /console/slow          slow requests on all nodes
//	GET  /console/clients       the busiest clients, commands and keys of all nodes and routers
//	POST /console/disconnect    closes the connections of one of those clients
//	POST /console/keys          searches keys incrementally by pattern and type
//	POST /console/locate        returns a key's slot, partition, leader and replicas
//	POST /console/review        describes commands that the user has typed, without executing them
//	POST /console/command       executes a command typed by the user
//	POST /console/pipeline      executes the commands that the page uses to read values
//	POST /console/edit          changes keys if they still are as the page showed them (see edit.go)
//	POST /console/editable      says which edits of a key the user may make
//	POST /console/memory        scans the memory usage of all keys, and streams progress reports
//	POST /console/admin         executes an admin request of the native protocol
//	POST /console/consequences  describes what such a request would do, without executing it
//	POST /console/backup        downloads a tar archive of the whole cluster
//	     /console/downloads…    the same backup for the page, with its progress (see backup.go)
//	POST /console/history       lists the most recent changes to a key (see request.MayReadPast)
//
// # Cluster-wide data
//
// Every node records its own samples and events in memory. The node that serves the page requests a
// [Report] from each of the other nodes over the peer port, and removes anything that the user is
// not allowed to see. The page then combines the reports. As a consequence, a page that is opened
// while a node is down does not show that node's history.
//
// # Access control
//
// The admin server checks the host name, the request's origin and the login before a request reaches
// this package. It also serves /console/session, through which the page signs in and out. The
// request must then pass two more checks:
//
//   - The user's ACL rules apply, exactly as on the client port, because the console executes
//     commands as that user on a connection to this node. Every other endpoint requires the
//     permission for an equivalent command, such as INFO for statistics.
//   - The console setting limits what anyone can do. By default the console is read-only, even for
//     administrators.
//
// # Overhead
//
// A single Recorder samples the node's statistics on behalf of all open pages. It takes a sample
// every second while a page is open, and every 5 seconds otherwise, so that a newly opened page can
// show history immediately. All other work is done on demand. Constants in this package limit the
// request rate per address, the number of rows and bytes in a reply, and how long a request may
// wait.
package console
