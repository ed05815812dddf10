{{/* A CronJob's name may have 52 characters, and "-restore" takes 8 of them. */}}
{{- define "vegadb.name" -}}
{{- $name := contains "vega" .Release.Name | ternary .Release.Name (print .Release.Name "-vegadb") -}}
{{- .Values.fullnameOverride | default $name | trunc 44 | trimSuffix "-" -}}
{{- end -}}

{{/* The pods of jobs must not have these labels, or the Services would send clients to them. */}}
{{- define "vegadb.labels" -}}
{{- $standard := dict "app.kubernetes.io/name" "vegadb" "app.kubernetes.io/instance" .Release.Name -}}
{{- .Values.selectorLabels | default $standard | toYaml -}}
{{- end -}}

{{- define "vegadb.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels: {{- include "vegadb.labels" . | nindent 2 }}
{{- end -}}

{{- define "vegadb.secretName" -}}
{{- .Values.auth.existingSecret | default (print (include "vegadb.name" .) "-auth") -}}
{{- end -}}

{{/*
Empty if the chart is only rendered, as by `helm template`. Every lookup is empty then, whereas a real
list is an object even if it has no items. Helm itself needs the right to list Secrets.
*/}}
{{- define "vegadb.connected" -}}
{{- if lookup "v1" "Secret" .Release.Namespace "" }}true{{ end -}}
{{- end -}}

{{/* The addresses of the first three pods, so that adding pods restarts none. Arguments: the context and a port. */}}
{{- define "vegadb.seeds" -}}
{{- $name := include "vegadb.name" (first .) -}}
{{- range $i := min 3 (first .).Values.replicaCount | int | until -}}
{{- if $i }},{{ end }}{{ $name }}-{{ $i }}.{{ $name }}-nodes.$(NAMESPACE).svc:{{ last $ }}
{{- end -}}
{{- end -}}

{{- define "vegadb.claimSpec" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .requestedSize }}}}
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{/* The fields that all pods share. */}}
{{- define "vegadb.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.serviceAccount.name }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The fields that all containers share. */}}
{{- define "vegadb.container" -}}
{{- $image := .Values.image -}}
{{- $repository := required "name the image: --set image.repository=REGISTRY/vegadb,image.tag=TAG" $image.repository -}}
image: "{{ with $image.registry }}{{ . }}/{{ end }}{{ $repository }}
{{- if not (base $repository | contains ":") }}:{{ $image.tag | default .Chart.AppVersion | toJson | trimAll "\"" }}{{ end }}"
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
{{- end -}}

{{- define "vegadb.passwordRef" -}}
{name: {{ include "vegadb.secretName" . | quote }}, key: {{ quote .Values.auth.passwordKey }}}
{{- end -}}

{{/* The variables with which vega-client logs in. */}}
{{- define "vegadb.clientEnv" -}}
- {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: VEGA_USER, value: {{ quote .Values.auth.user }}}
{{- if .Values.auth.usersKey }}
- {name: VEGA_PASSWORD_FILE, value: /secrets/{{ .Values.auth.passwordKey }}}
{{- else }}
- {name: VEGA_PASSWORD, valueFrom: {secretKeyRef: {{ include "vegadb.passwordRef" . }}}}
{{- end }}
{{- if .Values.tls.enabled }}
- {name: VEGA_TLS_CA, value: /secrets/{{ .Values.tls.caPublicKey }}}
- {name: VEGA_TLS_SERVER_NAME, value: {{ include "vegadb.name" . }}.$(NAMESPACE).svc}
{{- end }}
{{- end -}}

{{/* Maps the name of each Secret to the keys that a pod needs. Arguments: the context, and "server" or "client". */}}
{{- define "vegadb.secretKeys" -}}
{{- $auth := (first .).Values.auth -}}
{{- $tls := (first .).Values.tls -}}
{{- $authKeys := list $auth.passwordKey -}}
{{- $tlsKeys := list $tls.caPublicKey -}}
{{- if eq (last .) "server" -}}
  {{- $authKeys = append $authKeys $auth.usersKey | compact -}}
  {{- $tlsKeys = concat $tlsKeys (list $tls.serverPublicKey $tls.serverKey) -}}
  {{- if and $tls.enabled $tls.peers -}}
    {{- $tlsKeys = concat $tlsKeys (list "peer.crt" "peer.key" "peers-ca.crt") -}}
  {{- else -}}
    {{- $authKeys = append $authKeys "cluster-secret" -}}
  {{- end -}}
{{- end -}}
{{- $keys := dict (include "vegadb.secretName" (first .)) $authKeys -}}
{{- if $tls.enabled -}}
  {{- $name := required "tls.enabled needs tls.existingSecret" $tls.existingSecret | toString -}}
  {{- $_ := concat (get $keys $name | default list) $tlsKeys | uniq | set $keys $name -}}
{{- end -}}
{{- toYaml $keys -}}
{{- end -}}

{{/* The volume with those keys. It takes the same arguments. A server with one Secret sees all of it, for extraArgs. */}}
{{- define "vegadb.secretsVolume" -}}
{{- $secrets := include "vegadb.secretKeys" . | fromYaml -}}
- name: secrets
  {{- if and (eq (last .) "server") (eq (len $secrets) 1) }}
  secret: {secretName: {{ keys $secrets | first }}, defaultMode: 0440}
  {{- else }}
  projected:
    defaultMode: 0440
    sources:
      {{- range $name, $keys := $secrets }}
      - secret:
          name: {{ quote $name }}
          items:
            {{- range $keys }}
            - {key: {{ quote . }}, path: {{ quote . }}}
            {{- end }}
      {{- end }}
  {{- end }}
{{- end -}}
