{{/*
These checks reject an unsafe upgrade before it changes anything. They rely on `lookup`, so they do not
apply to rollbacks or to tools that only render the chart.
*/}}

{{/* Rejects an upgrade that would separate the Services from the existing pods and their data. */}}
{{- define "vegadb.checkIdentity" -}}
{{- $name := include "vegadb.name" . -}}
{{- $namespace := include "vegadb.namespace" . -}}
{{- $pin := "If release 0.3.0 installed this chart under an alias, set nameOverride=vegadb for that alias" -}}
{{- with lookup "apps/v1" "StatefulSet" $namespace $name -}}
  {{- /* Kubernetes would reject the StatefulSet too, but only after Helm has changed the Services. */ -}}
  {{- $selector := .spec.selector.matchLabels -}}
  {{- if ne (toJson $selector) (include "vegadb.selector" $ | fromYaml | toJson) -}}
    {{- fail (printf "the selector of the StatefulSet %s cannot change from %s. %s" $name (toJson $selector) $pin) -}}
  {{- end -}}
{{- else -}}
  {{- $oldName := include "vegadb.unaliasedName" . -}}
  {{- $old := lookup "apps/v1" "StatefulSet" $namespace $oldName -}}
  {{- $ownRelease := eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $old) .Release.Name -}}
  {{- $fromOldChart := not (dig "spec" "template" "metadata" "annotations" "vegadb/checksum" "" $old) -}}
  {{- if and $ownRelease $fromOldChart (not .Values.fullnameOverride) -}}
    {{- $advice := printf "%s. If the alias is new, set fullnameOverride=%s for it" $pin $name -}}
    {{- fail (printf "this upgrade could replace the database %s with the empty %s. %s" $oldName $name $advice) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Rejects a tag that a values file gives as a number, because YAML has already changed 0123456 to 42798,
and 1.0 to 1. Such a number is a float64, whereas --set yields an int64 only for plain digits. Helm
stores both kinds as float64, so a tag that the pods already run is accepted, for --reuse-values.
*/}}
{{- define "vegadb.checkTag" -}}
{{- if kindIs "float64" .Values.image.tag -}}
  {{- $tag := toJson .Values.image.tag -}}
  {{- $running := lookup "apps/v1" "StatefulSet" (include "vegadb.namespace" .) (include "vegadb.name" .) -}}
  {{- $inUse := false -}}
  {{- range dig "spec" "template" "spec" "containers" list $running -}}
    {{- $inUse = or $inUse (hasSuffix (print ":" $tag) .image) -}}
  {{- end -}}
  {{- if not $inUse -}}
    {{- fail (printf "image.tag was read as the number %s: put the tag in quotes, or use --set-string" $tag) -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/*
Rejects an upgrade that would stop a ready pod while another pod is down. Each partition has three
replicas, so it can lose its majority when two pods are down, however large the cluster is.

Kubernetes replaces outdated pods from the highest ordinal to the lowest. It waits for each replaced pod
to become ready, but does not check the pods with lower ordinals. An upgrade is therefore safe if it
reaches every pod that is down before it restarts a ready pod, as an upgrade that fixes a failed rollout
does.

If more than half of the pods are down, the upgrade is allowed, because it may be the only way to repair
the cluster. Exactly half is not enough, because two pods out of four still form a majority for some
partitions.

The arguments are the context and the checksum of the new pod template.
*/}}
{{- define "vegadb.checkRestart" -}}
{{- $checksum := last . -}}
{{- with first . -}}
{{- $name := include "vegadb.name" . -}}
{{- $namespace := include "vegadb.namespace" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name -}}
{{- $count := min .Values.replicaCount (dig "spec" "replicas" 0 $set) | int -}}
{{- $changesPods := ne $checksum (dig "spec" "template" "metadata" "annotations" "vegadb/checksum" "" $set) -}}
{{- $overridden := eq (int .Values.allowOutageInRevision) .Release.Revision -}}
{{- if and (ge $count 3) $changesPods (not $overridden) -}}
  {{- $down := list -}}
  {{- $conflict := "" -}}
  {{- range until $count -}}
    {{- $podName := printf "%s-%d" $name . -}}
    {{- $pod := lookup "v1" "Pod" $namespace $podName -}}
    {{- $ready := false -}}
    {{- range dig "status" "conditions" list $pod -}}
      {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) -}}
    {{- end -}}
    {{- $outdated := ne $checksum (dig "metadata" "annotations" "vegadb/checksum" "" $pod) -}}
    {{- if or (not $ready) $pod.metadata.deletionTimestamp -}}
      {{- $down = append $down $podName -}}
    {{- else if and $outdated $down -}}
      {{- $conflict = printf "restart %s while these pods are not ready: %s" $podName (join ", " $down) -}}
    {{- end -}}
  {{- end -}}
  {{- $mostAreDown := gt (mul 2 (len $down)) $count -}}
  {{- if and $conflict (not $mostAreDown) -}}
    {{- $override := printf "To accept an outage, set allowOutageInRevision=%d" .Release.Revision -}}
    {{- fail (printf "this upgrade would %s. That could make the cluster unavailable, so repair those pods first. %s" $conflict $override) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
