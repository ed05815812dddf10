// Package kubernetes tests the manifests in packaging/kubernetes without a Kubernetes cluster. Run
// it with "make test-packaging", which requires Linux, root and iproute2. It is a separate module
// so that VegaDB itself does not depend on the Kubernetes API types.
//
// The manifests are decoded strictly, so an unknown or misplaced field is an error. Each pod is
// then simulated by a process that runs with exactly the arguments and environment variables in its
// manifest, except that volume paths are replaced. The process has its own network namespace and IP
// address, and the namespace's hosts file provides the DNS names of the headless Service. The test
// plays the role of the Kubernetes controllers: it starts pods in random order, replaces them one
// at a time, and assigns them new addresses.
//
// The shell scripts in this directory test the Helm chart. lint.sh works without a cluster, while
// run.sh and aliases.sh need a real one.
package kubernetes
