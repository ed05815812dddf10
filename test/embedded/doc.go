// Package embedded tests whole nodes and clusters that run inside the test's process. The tests start
// them through package vegadb and act as clients: go-redis, rueidis and the Go client.
//
// Package test, one folder up, tests built servers under faults.
package embedded
