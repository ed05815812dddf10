// Package container tests the container image and the compose files with Podman or Docker. Both
// require Linux, root access and micromamba:
//
//	make test-container                 installs Podman on Debian, with a separate image store
//	make test-container ENGINE=docker   uses the machine's Docker engine, and replaces its vegadb image
//
// Both build the real Dockerfile. For Podman, the script build.sh creates the Debian and Go base
// images locally, so no registry is needed.
//
// The tests follow the guide docs/replace-redis.md, and start containers the way 13 public projects start Redis
// or Valkey, with the same arguments, users, capabilities and health checks. Each configuration
// runs on a new volume and, where the project uses one, on a volume written by a real Redis server.
//
// The tests do not run the official Redis image, Kubernetes or the projects' own applications.
package container
