// Package kubernetes tests packaging/kubernetes without Kubernetes (`make test-packaging`; Linux,
// root, iproute2). It is a module of its own, so that the product does not depend on the API's types.
//
// The manifests are decoded strictly, so an unknown or misplaced field fails. Then each pod is a
// process with exactly the arguments and variables of its manifest, in a network namespace with an
// address of its own, and the names of the headless Service are in the namespace's hosts file. Only
// paths of volumes are replaced. The test does what the controllers do: it starts pods in any
// order, replaces them one by one and gives them new addresses.
//
// The scripts in this folder test the Helm chart: lint.sh without a cluster, and run.sh and aliases.sh on
// a real one.
package kubernetes
