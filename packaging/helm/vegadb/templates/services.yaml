{{- define "vegadb.clientPorts" -}}
- {name: clients, port: {{ .Values.service.port }}}
- {name: redis-cluster, port: {{ add .Values.service.port 3 }}}
{{- if .Values.sentinel.enabled }}
- {name: sentinel, port: {{ .Values.sentinel.port }}}
{{- end }}
{{- end -}}
# For applications. Every ready pod serves all keys.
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
# A DNS name for each pod. A node needs the names of the others before it is ready.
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
