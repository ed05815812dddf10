version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /bench, /examples/opentelemetry, /test/browser, /test/container, /test/differential,
      /test/embedded, /test/kubernetes, /test/operations, /test/programs]
    schedule:
      interval: weekly
    groups:
      # The Raft library determines how replicas behave, so its updates are reviewed separately.
      libraries:
        update-types: [minor, patch]
        exclude-patterns: [go.etcd.io/raft/*]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly

  - package-ecosystem: docker
    directory: /
    schedule:
      interval: monthly
    ignore:
      # The simulator patches the Go runtime, so Go upgrades need a manual review. See sim/seeded.
      - dependency-name: golang
