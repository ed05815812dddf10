# Runs the simulator with new random seeds. If a seed fails, its report ends with a command that
# reproduces the failure.
name: Nightly simulation

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:
    inputs:
      time:
        description: How long to run, at most 5h
        default: 2h

permissions:
  contents: read

jobs:
  simulate:
    runs-on: ubuntu-latest
    timeout-minutes: 330
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
      - run: make sim WORKERS="$(nproc)" ARGS="-tags invariants -keep-going"
        env:
          TIME: ${{ inputs.time || '2h' }}
