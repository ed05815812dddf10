name: Difference from Redis
description: A command or a library works with Redis or Valkey, but not with VegaDB.
labels: [compatibility]
body:
  - type: markdown
    attributes:
      value: Known differences are listed in `docs/redis-compatibility.md`. If one of them blocks you, please tell us anyway.
  - type: textarea
    id: commands
    attributes:
      label: Commands, and each server's replies
      description: "`redis-cli MONITOR` shows what a library sends."
      render: text
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: VegaDB, Redis or Valkey, and client library versions
    validations:
      required: true
  - type: dropdown
    id: deployment
    attributes:
      label: What does the client connect to?
      options: [A single node, A cluster node, A router, The Redis Cluster port]
