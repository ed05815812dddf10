{{/*
`helm upgrade --reuse-values` uses the installed chart's defaults instead of the new chart's, so these
templates must also work when values that were added after 0.3.0 are missing.
*/}}

{{/* The chart's name, which is "vegadb" unless it is overridden or a parent chart sets an alias. */}}
{{- define "vegadb.chartName" -}}
{{- .Values.nameOverride | default .Chart.Name | lower | replace "_" "-" -}}
{{- end -}}

{{/* The default object name when the chart has no alias. Release 0.3.0 used it even with an alias. */}}
{{- define "vegadb.unaliasedName" -}}
{{- $name := contains "vega" .Release.Name | ternary .Release.Name (print .Release.Name "-vegadb") -}}
{{- $name | trunc 44 | trimSuffix "-" -}}
{{- end -}}

{{/* The base name for all objects. The default is limited to 44 characters, because a CronJob's name
may have at most 52 and the "-restore" suffix adds 8. */}}
{{- define "vegadb.name" -}}
{{- $chart := include "vegadb.chartName" . -}}
{{- $name := print .Release.Name "-" $chart -}}
{{- if eq $chart "vegadb" -}}
  {{- $name = include "vegadb.unaliasedName" . -}}
{{- else if gt (len $name) 44 -}}
  {{- /* Append a hash, because truncation alone could give two aliases the same name. */ -}}
  {{- $name = print (trunc 35 $name) "-" (sha256sum $name | trunc 8) -}}
{{- end -}}
{{- .Values.fullnameOverride | default $name | trimSuffix "-" -}}
{{- end -}}

{{- define "vegadb.namespace" -}}
{{- .Values.namespaceOverride | default .Release.Namespace -}}
{{- end -}}

{{/* The labels that select server pods. Job pods must not have them, or the Services would route
clients to the jobs. */}}
{{- define "vegadb.selector" -}}
{{- $chart := include "vegadb.chartName" . -}}
{{- $standard := dict "app.kubernetes.io/name" $chart "app.kubernetes.io/instance" .Release.Name -}}
{{- .Values.selectorLabels | default $standard | toYaml -}}
{{- end -}}

{{/* The labels for every object. Selector labels take precedence over commonLabels. */}}
{{- define "vegadb.labels" -}}
{{- merge (include "vegadb.selector" . | fromYaml) (.Values.commonLabels | default dict) | toYaml -}}
{{- end -}}

{{/* The labels for job pods. The network policy allows their traffic based on vegadb/client-of. */}}
{{- define "vegadb.jobLabels" -}}
{{- $labels := merge (dict "vegadb/client-of" (include "vegadb.name" .)) (.Values.commonLabels | default dict) -}}
{{- range $key, $_ := include "vegadb.selector" . | fromYaml -}}
  {{- $labels = omit $labels $key -}}
{{- end -}}
{{- toYaml $labels -}}
{{- end -}}

{{- define "vegadb.metadata" -}}
namespace: {{ include "vegadb.namespace" . | quote }}
labels: {{- include "vegadb.labels" . | nindent 2 }}
{{- end -}}

{{- define "vegadb.secretName" -}}
{{- .Values.auth.existingSecret | default (print (include "vegadb.name" .) "-auth") -}}
{{- end -}}

{{/*
Returns "true" if Helm is connected to a cluster, and an empty string if it is only rendering the chart,
as `helm template` does. Without a connection, every lookup returns an empty value, whereas a real list
response is a non-empty object even if it has no items. The lookup lists Secrets because Helm itself
already needs that permission.
*/}}
{{- define "vegadb.connected" -}}
{{- if lookup "v1" "Secret" .Release.Namespace "" }}true{{ end -}}
{{- end -}}

{{/* The seed addresses. Only the first three pods are listed, so that adding pods does not restart the
existing ones. The arguments are the context and a port. */}}
{{- define "vegadb.seeds" -}}
{{- $name := include "vegadb.name" (first .) -}}
{{- range $i := min 3 (first .).Values.replicaCount | int | until -}}
{{- if $i }},{{ end }}{{ $name }}-{{ $i }}.{{ $name }}-nodes.$(NAMESPACE).svc:{{ last $ }}
{{- end -}}
{{- end -}}

{{/* All DNS names of a pod and its Services. The admin port rejects requests for other names. */}}
{{- define "vegadb.adminHosts" -}}
{{- $name := include "vegadb.name" . -}}
{{- $domain := .Values.clusterDomain | default "cluster.local" -}}
$(POD)
{{- range list $name (print $name "-nodes") (print "$(POD)." $name "-nodes") -}}
,{{ . }},{{ . }}.$(NAMESPACE),{{ . }}.$(NAMESPACE).svc,{{ . }}.$(NAMESPACE).svc.{{ $domain }}
{{- end -}}
{{- /* The --admin-hosts flag overrides VEGA_ADMIN_HOSTS, so include the variable's value here. */ -}}
{{- range .Values.extraEnv -}}
  {{- if eq .name "VEGA_ADMIN_HOSTS" }},{{ .value | default "$(VEGA_ADMIN_HOSTS)" }}{{ end -}}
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
{{- $pullSecrets := list }}
{{- range concat ((.Values.global).imagePullSecrets | default list) (.Values.imagePullSecrets | default list) }}
  {{- $pullSecrets = append $pullSecrets (kindIs "map" . | ternary . (dict "name" .)) }}
{{- end }}
{{- with uniq $pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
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
{{- $repository := required "an image is required: --set image.repository=REGISTRY/vegadb,image.tag=TAG" $image.repository -}}
{{- $registry := $image.registry -}}
{{- with (.Values.global).imageRegistry -}}
  {{- /* The global registry also overrides a registry that is part of image.repository. */ -}}
  {{- $registry = . -}}
  {{- $repository = regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" $repository "" -}}
{{- end -}}
image: "{{ with $registry }}{{ trimSuffix "/" . }}/{{ end }}{{ $repository }}
{{- if not (base $repository | contains ":") }}:{{ $image.tag | default .Chart.AppVersion | toJson | trimAll "\"" }}{{ end }}"
{{- with $image.pullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
{{- end -}}

{{- define "vegadb.passwordRef" -}}
{name: {{ include "vegadb.secretName" . | quote }}, key: {{ quote .Values.auth.passwordKey }}}
{{- end -}}

{{/* The environment variables that vega-client uses to authenticate. */}}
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

{{/* Maps the name of each Secret to the keys that a pod needs from it. The arguments are the context
and either "server" or "client". */}}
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
  {{- $name := required "tls.enabled requires tls.existingSecret" $tls.existingSecret | toString -}}
  {{- $_ := concat (get $keys $name | default list) $tlsKeys | uniq | set $keys $name -}}
{{- end -}}
{{- toYaml $keys -}}
{{- end -}}

{{/* The volume that contains the keys listed by vegadb.secretKeys, which takes the same arguments. If a
server uses only one Secret, all of its keys are mounted, so that extraArgs can refer to them. */}}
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

{{/*
The pod template for a job. The output ends inside the container definition, so that the caller can
append the command. The arguments are the context, the container's resources and, if the job needs
access to the backups, the string "backups".
*/}}
{{- define "vegadb.jobPod" -}}
{{- $resources := index . 1 -}}
{{- $needsBackups := has "backups" (rest .) -}}
{{- with first . -}}
{{- $needsClaim := and $needsBackups (not .Values.backup.s3Url) -}}
metadata:
  labels: {{- include "vegadb.jobLabels" . | nindent 4 }}
spec:
  restartPolicy: Never
  {{- include "vegadb.pod" . | nindent 2 }}
  volumes:
    {{- if $needsClaim }}
    - {name: backups, persistentVolumeClaim: {claimName: {{ include "vegadb.name" . }}-backups}}
    {{- end }}
    - {name: scratch, emptyDir: {}}
    {{- include "vegadb.secretsVolume" (list . "client") | nindent 4 }}
  containers:
    - name: vega-client
      {{- include "vegadb.container" . | nindent 6 }}
      resources: {{- toYaml $resources | nindent 8 }}
      volumeMounts:
        - {name: scratch, mountPath: /tmp}
        {{- if $needsClaim }}
        - {name: backups, mountPath: /backups}
        {{- end }}
        - {name: secrets, mountPath: /secrets, readOnly: true}
      {{- if and $needsBackups .Values.backup.existingSecret }}
      envFrom: [{secretRef: {name: {{ quote .Values.backup.existingSecret }}}}]
      {{- end }}
      env: {{- include "vegadb.clientEnv" . | nindent 8 }}
        - {name: VEGA_ADDR, value: "{{ include "vegadb.name" . }}:{{ .Values.service.port }}"}
{{- end -}}
{{- end -}}
