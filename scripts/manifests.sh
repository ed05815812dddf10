#!/usr/bin/env bash
# Renders the Helm chart into DIR as the plain manifests that are checked in under
# packaging/kubernetes.
#
# Usage: scripts/manifests.sh DIR
set -euo pipefail
source=$(dirname "$0")/../packaging/helm

# kustomization.yaml sets the namespace.
render() {
	echo "# Generated from the Helm chart by \`make manifests\`. Do not edit: see docs/kubernetes.md#without-helm."
	helm template vega "$source/vegadb" --values "$source/manifests-values.yaml" "${@/#/--show-only=templates/}" |
		sed -e 1d -e '/^# Source: /d' -e '/^  namespace: /d' -e '/^$/d'
}

render services.yaml disruptionbudget.yaml statefulset.yaml >"$1/vega.yaml"
render backup.yaml undo.yaml >"$1/backup.yaml"
