{{- define "vegadb.clientPorts" -}}
- {name: clients, port: {{ .Values.service.port }}}
- {name: redis-cluster, port: {{ add .Values.service.port 3 }}}
{{- if .Values.sentinel.enabled }}
- {name: sentinel, port: {{ .Values.sentinel.port }}}
{{- end }}
{{- end -}}
# The Service that applications connect to. Any ready pod can serve any key.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "vegadb.name" . }}
  {{- include "vegadb.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.service.type }}
  type: {{ . }}
  {{- end }}
  selector: {{- include "vegadb.selector" . | nindent 4 }}
  ports: {{- include "vegadb.clientPorts" . | nindent 4 }}
---
# A headless Service that gives each pod a DNS name. It includes pods that are not ready, because a
# node must resolve its peers before it can become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "vegadb.name" . }}-nodes
  {{- include "vegadb.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "vegadb.selector" . | nindent 4 }}
  ports: {{- include "vegadb.clientPorts" . | nindent 4 }}
    - {name: admin, port: 8343}
    - {name: peers, port: 8344}
