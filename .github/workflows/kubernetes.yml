# Tests the Helm chart on kind. This workflow has not run on GitHub yet.
name: Kubernetes

on:
  pull_request:
    paths: [Dockerfile, "packaging/helm/**", "test/kubernetes/**", .github/workflows/kubernetes.yml]
  schedule:
    - cron: "41 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  kind:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the test needs the previous release's chart
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
      - uses: mamba-org/setup-micromamba@v2
      - run: docker build --tag vegadb:test .
      - name: Create a cluster with three worker nodes
        run: |
          go install sigs.k8s.io/kind@v0.30.0
          kind create cluster --wait 5m --config - <<END
          apiVersion: kind.x-k8s.io/v1alpha4
          kind: Cluster
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
          END
          kind load docker-image vegadb:test
      - run: make test-kubernetes CONTEXT=kind-kind IMAGE=vegadb:test MACHINE_OFF="docker pause" MACHINE_ON="docker unpause"
