{{- if .Values.backup.enabled -}}
{{- $name := include "vegadb.name" . -}}
{{- $place := .Values.backup.s3Url | default "/backups" | trimSuffix "/" -}}
# An old backup is removed only after the new one is complete.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  {{- include "vegadb.metadata" . | nindent 2 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A pod that cannot start never fails, and its job would block all later backups.
      activeDeadlineSeconds: {{ .Values.backup.activeDeadlineSeconds | default 72000 | int }}
      template: {{- include "vegadb.jobPod" (list . .Values.backup.resources "backups") | nindent 8 }}
              command: [vega-client]
              args: [backup, {{ quote $place }}, --keep={{ .Values.backup.keep }}]
---
# This CronJob is only a template for `kubectl create job --from`. To prevent an accidental restore,
# it is suspended, is scheduled for February 31, and does not specify a backup.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-restore
  {{- include "vegadb.metadata" . | nindent 2 }}
spec:
  schedule: "0 0 31 2 *"
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 0 # a retry could overwrite newer writes
      template: {{- include "vegadb.jobPod" (list . .Values.backup.resources "backups") | nindent 8 }}
              command: [bash, -c]
              args:
                - |
                  if [[ -z $BACKUP ]]; then
                    echo "Nothing was restored. Set the BACKUP variable to the name of a backup in {{ $place }}."
                    {{- if not .Values.backup.s3Url }}
                    ls /backups
                    {{- end }}
                    exit 1
                  fi
                  exec vega-client restore "{{ $place }}/$BACKUP" $FLAGS
{{- $claim := print $name "-backups" }}
{{- if not (or .Values.backup.s3Url (lookup "v1" "PersistentVolumeClaim" (include "vegadb.namespace" .) $claim)) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  {{- include "vegadb.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    {{- if include "vegadb.connected" . }}
    # Most storage classes do not bind the claim until the first backup runs. Creating it as a hook
    # keeps it from blocking `helm --wait`.
    helm.sh/hook: pre-install,pre-upgrade
    {{- end }}
spec: {{- include "vegadb.claimSpec" .Values.backup.storage | nindent 2 }}
{{- end }}
{{- end }}
