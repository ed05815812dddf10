// Command etcdnode is an unmodified etcd server, built at the version listed in go.mod. It accepts
// etcd's usual flags and uses its defaults. The compare command runs three instances to benchmark
// etcd.
package main

import (
	"os"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

func main() { etcdmain.Main(os.Args) }
