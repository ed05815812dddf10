// Package console is the operators' page of a cluster: live charts, events, keys, slow commands and the
// administration of the cluster. The admin server serves it at / and below /console/.
//
//	c := console.New(console.Options{Source: node, Access: access, …})
//	defer c.Close()
//	admin.Serve(ln, admin.Options{Source: node, Console: c, …})
//
// The page is plain JavaScript in the folder page, which is part of the program. It loads nothing from other
// servers, and its Content-Security-Policy forbids that.
//
//	GET  /                  the page
//	GET  /console/…         its files
//	GET  /console/live      samples and events of all nodes since a moment, and what the user may do
//	GET  /console/cluster   nodes, partitions, moves and differences between nodes
//	GET  /console/activity  hot keys of all nodes
//	GET  /console/slow      slow requests of all nodes
//	POST /console/keys      a search by pattern and type, in steps
//	POST /console/command   executes a command that a person has typed
//	POST /console/pipeline  executes the commands with which the page reads and edits values
//	POST /console/memory    scans the memory of all keys, and streams its reports
//	POST /console/admin     an administrative request of the native protocol; /console/consequences says
//	                        before what it would do
//	POST /console/backup    a tar archive with the whole cluster
//	POST /console/history   the newest changes of a key, for administrators
//
// # The whole cluster
//
// Every node records its own samples and events, in memory. The node that serves the page asks the
// others for their [Report] at the peer port, and removes what the user may not see. The page adds
// the reports up. So the past of a node that is down is missing in a page that is opened later.
//
// # Who may do what
//
// The admin server checks the host name, the user and the password before a request arrives here. Three limits
// apply together:
//
//   - the user's rules, which are those of the client port: the console executes commands on a
//     connection to this node, as that user;
//   - the setting console: by default the console only reads, also for administrators;
//   - the browser: a request that changes something must come from the console's own page. Browsers
//     send the saved password with requests of any web page (cross-site request forgery), so the
//     password proves nothing.
//
// # Cost
//
// A Recorder samples the node's statistics for all open pages together: once per second while a
// page is open, and every 5 s otherwise, so that the charts show the past immediately. Everything else
// is done on request. Requests per address, rows, bytes and waiting times are limited; see the constants.
package console
