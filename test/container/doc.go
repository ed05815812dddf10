// Package container tests the container image and the compose files with podman. Run it with `make
// test-container`, which requires Debian, root access and micromamba.
//
// The script build.sh builds the real Dockerfile. It creates the Debian and Go base images locally,
// so no registry is needed. The tests then start containers the way 13 public projects start Redis
// or Valkey, with the same arguments, users, capabilities and health checks. Each configuration
// runs on a new volume and, where the project uses one, on a volume written by a real Redis server.
//
// The tests do not run the Docker engine, Kubernetes or the projects' own applications.
package container
