version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /bench, /examples/opentelemetry, /test/browser, /test/kubernetes, /test/programs]
    schedule:
      interval: weekly
    groups:
      # Raft and Lua decide what replicas and scripts do, so their updates are reviewed separately.
      libraries:
        update-types: [minor, patch]
        exclude-patterns: [go.etcd.io/raft/*, github.com/yuin/gopher-lua]

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly

  - package-ecosystem: docker
    directory: /
    schedule:
      interval: monthly
    ignore:
      # The simulator edits Go's runtime, so a new version of Go needs a review: see sim/seeded.
      - dependency-name: golang
