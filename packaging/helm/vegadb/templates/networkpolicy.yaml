{{- $policy := .Values.networkPolicy | default dict -}}
{{- /* As in the Valkey chart, specifying any rules enables the policy. */ -}}
{{- if dig "enabled" (or $policy.ingress $policy.egress) $policy -}}
{{- $selector := include "vegadb.selector" . | fromYaml | toJson -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "vegadb.name" . }}
  namespace: {{ include "vegadb.namespace" . | quote }}
  labels: {{- merge (dict) ($policy.labels | default dict) (include "vegadb.labels" . | fromYaml) | toYaml | nindent 4 }}
  {{- with $policy.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  podSelector: {matchLabels: {{ $selector }}}
  policyTypes: [Ingress{{ if $policy.egress }}, Egress{{ end }}]
  ingress:
    # Only the servers can reach the peer port.
    - from: [{podSelector: {matchLabels: {{ $selector }}}}]
    - from: [{podSelector: {matchLabels: {vegadb/client-of: {{ include "vegadb.name" . | quote }}}}}]
      ports: [{port: clients}]
    {{- with $policy.ingress }}
    {{- toYaml . | nindent 4 }}
    {{- else }}
    - from: [{podSelector: {}}]
      ports: [{port: clients}, {port: redis-cluster}, {port: admin}{{ if .Values.sentinel.enabled }}, {port: sentinel}{{ end }}]
    {{- end }}
  {{- with $policy.egress }}
  egress:
    # The servers find each other through DNS.
    - to: [{podSelector: {matchLabels: {{ $selector }}}}]
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
