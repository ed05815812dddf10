{{- $monitor := .Values.metrics.serviceMonitor -}}
{{- if $monitor.enabled -}}
{{- $name := include "vegadb.name" . -}}
{{- $namespace := include "vegadb.namespace" . -}}
{{- $secret := $monitor.existingSecret | default (include "vegadb.secretName" .) -}}
{{- $data := (lookup "v1" "Secret" $namespace $secret).data -}}
{{- if and $data (not $data.username) -}}
  {{- fail (printf "add the key username to the Secret %s: Prometheus needs it to log in" $secret) -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ quote $namespace }}
  labels: {{- merge (dict) $monitor.extraLabels (include "vegadb.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "vegadb.selector" . | nindent 6 }}
  endpoints:
    - port: admin
      interval: {{ $monitor.interval }}
      relabelings: [{action: replace, targetLabel: job, replacement: vegadb}] # VegaDB's alerts expect this job label
      basicAuth:
        username: {name: {{ quote $secret }}, key: username}
        {{- if $monitor.existingSecret }}
        password: {name: {{ quote $secret }}, key: password}
        {{- else }}
        password: {{ include "vegadb.passwordRef" . }}
        {{- end }}
      {{- if .Values.tls.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ $namespace }}.svc
        ca: {secret: {name: {{ quote .Values.tls.existingSecret }}, key: {{ quote .Values.tls.caPublicKey }}}}
      {{- end }}
{{- end }}
