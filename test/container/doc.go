// Package container tests the container image and the compose files with podman (`make test-container`;
// Debian, root, micromamba).
//
// build.sh builds the real Dockerfile. It makes the container images of Debian and Go locally, so
// that it needs no registry. The test then starts containers in the ways in which 13 public projects
// start Redis or Valkey: with their arguments, users, capabilities and health checks, on a new volume
// and on one that a real Redis has written.
//
// It does not run Docker's engine, Kubernetes or the projects' applications.
package container
