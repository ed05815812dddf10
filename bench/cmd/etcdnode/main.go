// Command etcdnode is etcd's own server, in the version that go.mod names. It has etcd's flags and defaults.
// The comparison starts three of them.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
