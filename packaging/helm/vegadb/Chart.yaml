apiVersion: v2
name: vegadb
description: A Redis-compatible database that keeps every acknowledged write when a node fails
type: application
home: https://github.com/prakashpandey/vegadb
# scripts/release.sh replaces both versions with the release version.
version: 0.0.0
appVersion: latest
