{{/* The default is repeated here because it is missing after an upgrade from an older chart with
--reuse-values. */}}
{{- define "vegadb.dictionaryKey" -}}
{{- .Values.compression.dictionaryKey | default "values.dict" -}}
{{- end -}}

{{- define "vegadb.serverPod" -}}
{{- $name := include "vegadb.name" . -}}
{{- $host := printf "$(POD).%s-nodes.$(NAMESPACE).svc" $name -}}
{{- $port := .Values.service.port -}}
{{- $tls := .Values.tls -}}
{{- $compression := .Values.compression | default dict -}}
{{- $scheme := $tls.enabled | ternary "HTTPS" "HTTP" -}}
{{- $byZone := eq .Values.topologySpread.topologyKey "topology.kubernetes.io/zone" -}}
{{ include "vegadb.pod" . }}
{{- with .Values.affinity }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
terminationGracePeriodSeconds: 30 # time to transfer leadership and flush the log
topologySpreadConstraints:
  - maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
    {{- toYaml .Values.topologySpread | nindent 4 }}
    labelSelector:
      matchLabels: {{- include "vegadb.selector" . | nindent 8 }}
{{- with .Values.extraInitContainers }}
initContainers: {{- toYaml . | nindent 2 }}
{{- end }}
containers:
  - name: vega-server
    {{- include "vegadb.container" . | nindent 4 }}
    {{- if $byZone }}
    # If the pod has no zone label, use the name of its machine as the zone.
    command: [bash, -c, 'VEGA_ZONE=${ZONE:-$VEGA_ZONE} exec vega-server "$@"', vega-server]
    {{- else }}
    command: [vega-server]
    {{- end }}
    args:
      - --data-dir=/data
      - --addr=0.0.0.0:{{ $port }}
      - --admin-addr=0.0.0.0:8343
      - --admin-hosts={{ include "vegadb.adminHosts" . }}
      - --peer-addr=0.0.0.0:8344
      - --redis-cluster-addr=0.0.0.0:{{ add $port 3 }}
      - --advertise-addr={{ $host }}:{{ $port }}
      - --advertise-peer-addr={{ $host }}:8344
      - --advertise-redis-cluster-addr={{ $host }}:{{ add $port 3 }}
      {{- if gt (int .Values.replicaCount) 1 }}
      - --join={{ include "vegadb.seeds" (list . 8344) }}
      {{- end }}
      {{- with .Values.auth.usersKey }}
      - --users-file=/secrets/{{ . }}
      {{- end }}
      {{- if $tls.enabled }}
      - --tls-cert=/secrets/{{ $tls.serverPublicKey }}
      - --tls-key=/secrets/{{ $tls.serverKey }}
      {{- end }}
      {{- if and $tls.enabled $tls.optional }}
      - --tls-optional=true
      {{- end }}
      {{- if and $tls.enabled $tls.peers }}
      - --peer-tls-cert=/secrets/peer.crt
      - --peer-tls-key=/secrets/peer.key
      - --peer-tls-ca=/secrets/peers-ca.crt
      {{- else }}
      - --cluster-secret-file=/secrets/cluster-secret
      {{- end }}
      {{- if .Values.sentinel.enabled }}
      - --sentinel-addr=0.0.0.0:{{ .Values.sentinel.port }}
      - --sentinel-names={{ .Values.sentinel.masterSet }}
      {{- end }}
      {{- if or $compression.enabled $compression.existingSecret }}
      - --compression=true
      {{- end }}
      {{- if $compression.existingSecret }}
      - --compression-dictionary=/dictionary/{{ include "vegadb.dictionaryKey" . }}
      {{- end }}
      - --log-format=json
      {{- range .Values.extraArgs }}
      - {{ quote . }}
      {{- end }}
    env:
      - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      - {name: VEGA_ZONE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
      {{- if $byZone }}
      - {name: ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
      {{- end }}
      {{- if not .Values.auth.usersKey }}
      - {name: VEGA_REQUIREPASS, valueFrom: {secretKeyRef: {{ include "vegadb.passwordRef" . }}}}
      {{- end }}
      {{- include "vegadb.clientEnv" . | nindent 6 }}
      - {name: VEGA_ADDR, value: "127.0.0.1:{{ $port }}"} # for vega-client in `kubectl exec`
      {{- if $tls.enabled }}
      - {name: VEGA_ADMIN_TLS, value: "true"} # a variable, so that `vega-server health` sees it too
      {{- end }}
      {{- with .Values.extraEnv }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    ports:
      - {name: clients, containerPort: {{ $port }}}
      - {name: admin, containerPort: 8343}
      - {name: peers, containerPort: 8344}
      - {name: redis-cluster, containerPort: {{ add $port 3 }}}
      {{- if .Values.sentinel.enabled }}
      - {name: sentinel, containerPort: {{ .Values.sentinel.port }}}
      {{- end }}
    livenessProbe:
      httpGet: {path: /healthz, port: admin, scheme: {{ $scheme }}}
      periodSeconds: 10
      timeoutSeconds: 5
      failureThreshold: 6
    readinessProbe:
      httpGet: {path: /readyz, port: admin, scheme: {{ $scheme }}}
      periodSeconds: 2
      timeoutSeconds: 2
    # Delay the shutdown, because new connections keep arriving until every machine has removed the
    # pod from the Service.
    lifecycle: {preStop: {exec: {command: [sleep, "3"]}}}
    resources: {{- toYaml .Values.resources | nindent 6 }}
    volumeMounts:
      - {name: data, mountPath: /data}
      - {name: secrets, mountPath: /secrets, readOnly: true}
      - {name: scratch, mountPath: /tmp} # for vega-client in `kubectl exec`
      {{- if $compression.existingSecret }}
      - {name: dictionary, mountPath: /dictionary, readOnly: true}
      {{- end }}
      {{- with .Values.extraVolumeMounts }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
  {{- with .Values.extraContainers }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
volumes: {{- include "vegadb.secretsVolume" (list . "server") | nindent 2 }}
  - {name: scratch, emptyDir: {}}
  {{- with $compression.existingSecret }}
  # If the Secret is missing, the pod still starts and uses the copy of the dictionary on its data
  # volume.
  - {name: dictionary, secret: {secretName: {{ quote . }}, defaultMode: 0440, optional: true}}
  {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{- $name := include "vegadb.name" . -}}
{{- $pod := include "vegadb.serverPod" . -}}
{{- $labels := merge (include "vegadb.selector" . | fromYaml) (.Values.podLabels | default dict) (include "vegadb.labels" . | fromYaml) -}}
{{- $annotations := merge (dict) (.Values.podAnnotations | default dict) -}}
{{- with (.Values.compression | default dict).existingSecret -}}
  {{- /* A node reads its dictionary only at startup, so a new one must restart the pods. */ -}}
  {{- $secret := lookup "v1" "Secret" (include "vegadb.namespace" $) . -}}
  {{- with dig "data" (include "vegadb.dictionaryKey" $) "" $secret -}}
    {{- $_ := set $annotations "vegadb/dictionary" (sha256sum .) -}}
  {{- end -}}
{{- end -}}
{{- if include "vegadb.connected" . -}}
  {{- /* The next upgrade compares checksums to determine which pods it would restart. */ -}}
  {{- $checksum := list $labels $annotations (fromYaml $pod) | toJson | sha256sum -}}
  {{- $_ := set $annotations "vegadb/checksum" $checksum -}}
  {{- include "vegadb.checkIdentity" . -}}
  {{- include "vegadb.checkRestart" (list . $checksum) -}}
{{- end -}}
{{- include "vegadb.checkTag" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "vegadb.metadata" . | nindent 2 }}
  {{- if include "vegadb.connected" . }}
  # The shrink check uses this count in case the StatefulSet has been scaled down manually.
  annotations: {vegadb/replica-count: {{ quote .Values.replicaCount }}}
  {{- end }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicaCount }}
  podManagementPolicy: Parallel # a node cannot become ready until a majority is running
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "vegadb.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- toYaml $labels | nindent 8 }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec: {{- nindent 6 $pod }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "vegadb.claimSpec" .Values.dataStorage | nindent 8 }}
