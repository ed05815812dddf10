{{- /*
These jobs stop Helm from deleting pods that are still members of the cluster.

An upgrade runs the job only if it lowers replicaCount, so other upgrades do not require a working cluster.
A rollback uses the hooks that were rendered for the target revision, at a time when the later replicaCount
was not known. Rollbacks therefore always run the job, which lets them proceed if no node responds.
*/ -}}
{{- $name := include "vegadb.name" . -}}
{{- $count := int .Values.replicaCount -}}
{{- $actions := list -}}
{{- if include "vegadb.connected" . -}}
  {{- $actions = list "rollback" -}}
{{- end -}}
{{- with lookup "apps/v1" "StatefulSet" (include "vegadb.namespace" .) $name -}}
  {{- $current := max .spec.replicas (dig "metadata" "annotations" "vegadb/replica-count" 0 .) -}}
  {{- if lt $count $current -}}
    {{- $actions = append $actions "upgrade" -}}
  {{- end -}}
{{- end -}}
{{- range $action := $actions }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-shrink-check
  {{- include "vegadb.metadata" $ | nindent 2 }}
  annotations:
    helm.sh/hook: pre-{{ $action }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{- include "vegadb.jobLabels" $ | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "vegadb.pod" $ | nindent 6 }}
      volumes: {{- include "vegadb.secretsVolume" (list $ "client") | nindent 8 }}
      containers:
        - name: vega-client
          {{- include "vegadb.container" $ | nindent 10 }}
          resources: {{- toYaml $.Values.backup.resources | nindent 12 }}
          volumeMounts: [{name: secrets, mountPath: /secrets, readOnly: true}]
          env: {{- include "vegadb.clientEnv" $ | nindent 12 }}
            - {name: VEGA_ADDR, value: {{ include "vegadb.seeds" (list $ $.Values.service.port) | quote }}}
          command: [bash, -c]
          args:
            - |
              refuse() {
                echo "Refusing to shrink to {{ $count }}: $1. To override this check and risk data loss, add --no-hooks."
                {{- if eq $action "rollback" }}
                echo "Helm now blocks upgrades until a rollback succeeds. To cancel, roll back to the deployed revision in 'helm history'."
                {{- end }}
                exit 1
              }
              address='"peer_addr":"({{ $name }}-([0-9]+))\.'
              nodes=$(vega-client --json --timeout 20s cluster nodes)
              if [[ ! $nodes =~ $address ]]; then
                {{- if eq $action "upgrade" }}
                refuse "the cluster did not list its members"
                {{- else }}
                exit 0
                {{- end }}
              fi
              while read -r node; do
                if [[ $node != *'"state":"removed"'* && $node =~ $address ]] && ((BASH_REMATCH[2] >= {{ $count }})); then
                  echo "kubectl -n $NAMESPACE exec {{ $name }}-0 -- vega-client cluster remove ${BASH_REMATCH[1]} --wait"
                  found=yes
                fi
              done <<<"$nodes"
              [[ -z $found ]] || refuse "first remove the extra members with the commands above"
{{- end }}
