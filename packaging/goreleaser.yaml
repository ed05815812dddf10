# Defines the release artifacts. scripts/release.sh runs GoReleaser with this file. To make the
# archives reproducible, every file uses the commit's timestamp and a fixed owner and mode.
version: 2
project_name: vegadb
dist: dist/release

snapshot:
  version_template: "{{ .Env.RELEASE }}+{{ slice .Env.COMMIT 0 12 }}"

builds:
  - &program
    id: client
    main: ./cmd/client
    binary: vega-client
    targets: [linux_amd64, linux_arm64, darwin_amd64, darwin_arm64, windows_amd64, windows_arm64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -buildvcs=false]
    ldflags: ["-s -w -X github.com/prakashpandey/vegadb/internal/base/version.commit={{ .Env.COMMIT }}"]
    mod_timestamp: "{{ .Env.SOURCE_DATE_EPOCH }}"
  - <<: *program
    id: router
    main: ./cmd/router
    binary: vega-router
  - <<: *program
    id: server
    main: ./cmd/server
    binary: vega-server
    flags: [-trimpath, -buildvcs=false, -pgo=packaging/vega-server.pgo] # see docs/design/engine.md
    tags: [grpcnotrace] # see docs/design/tools.md

archives:
  - name_template: "vegadb_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    wrap_in_directory: true
    format_overrides: [{goos: windows, formats: [zip]}]
    builds_info: {owner: root, group: root, mode: 0755, mtime: "{{ .Env.DATE }}"}
    files:
      - {src: README.md, info: &document {owner: root, group: root, mode: 0644, mtime: "{{ .Env.DATE }}"}}
      - {src: CHANGELOG.md, info: *document}
      - {src: internal/base/licenses/LICENSES.txt, strip_parent: true, info: *document}
      # These files keep their repository paths, so that references among the README, the docs and
      # the examples still work.
      - {src: docs, info: *document}
      - {src: "packaging/*.{toml,acl}", info: *document}
      - {src: &monitoring "packaging/monitoring/{prometheus.yml,vegadb-rules.yml,grafana-dashboard.json}", info: *document}
      - {src: '{{ if eq .Os "linux" }}packaging/*.{service,timer,conf,sysusers}{{ end }}', info: *document}
  # The Helm chart, in the format of `helm package`.
  - id: chart
    meta: true
    name_template: "vegadb-{{ .Env.RELEASE }}"
    formats: [tgz]
    wrap_in_directory: vegadb
    files:
      - {src: dist/chart/Chart.yaml, strip_parent: true, info: *document}
      - {src: packaging/helm/vegadb/values.*, strip_parent: true, info: *document}
      - {src: packaging/helm/vegadb/templates/*, dst: templates, strip_parent: true, info: *document}

nfpms:
  - formats: [deb, rpm]
    file_name_template: "{{ .ConventionalFileName }}"
    section: database
    maintainer: The VegaDB authors <https://github.com/prakashpandey/vegadb>
    description: |
      Distributed in-memory key-value store.
      VegaDB serves data from memory, persists every write to disk, supports the
      Redis protocol, and replicates with Raft.
    homepage: https://github.com/prakashpandey/vegadb
    license: MIT
    mtime: "{{ .Env.DATE }}"
    scripts:
      postinstall: packaging/scripts/after-install.sh
      preremove: packaging/scripts/before-remove.sh
      postremove: packaging/scripts/after-remove.sh
    contents:
      - {dst: /etc/vegadb, type: dir}
      - {src: packaging/*.service, dst: /usr/lib/systemd/system/, file_info: &readable {mode: 0644}}
      - {src: packaging/*.timer, dst: /usr/lib/systemd/system/, file_info: *readable}
      - {src: packaging/vegadb.sysusers, dst: /usr/lib/sysusers.d/vegadb.conf, file_info: *readable}
      - {src: packaging/vega-server-cluster.conf, dst: /usr/share/doc/vegadb/, file_info: *readable}
      - {src: packaging/users.acl, dst: /usr/share/doc/vegadb/, file_info: *readable}
      - {src: packaging/*.toml, dst: /usr/share/doc/vegadb/, file_info: *readable}
      - {src: *monitoring, dst: /usr/share/doc/vegadb/monitoring/, file_info: *readable}
      - {src: docs/*.md, dst: /usr/share/doc/vegadb/docs/, file_info: *readable}
      - {src: CHANGELOG.md, dst: /usr/share/doc/vegadb/, file_info: *readable}
      - {src: internal/base/licenses/LICENSES.txt, dst: /usr/share/doc/vegadb/copyright, file_info: *readable}

sboms:
  - artifacts: binary
    documents: ["{{ .Binary }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    cmd: go
    # Omit the serial number and timestamp, so that the same binary always produces the same SBOM.
    args: [run, -trimpath, github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod@v1.10.0, bin, -json, -std, -noserial, -notimestamp,
      -version, "v{{ .Version }}", -output, $document, $artifact]

checksum:
  name_template: SHA256SUMS

changelog:
  disable: true # the release notes come from CHANGELOG.md
