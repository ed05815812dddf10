# A backup every night. The newest 14 are kept; an old one is removed only after the new one is complete. kube-state-metrics has its
# age: kube_cronjob_status_last_successful_time.
apiVersion: batch/v1
kind: CronJob
metadata: {name: vega-backup}
spec:
  schedule: "0 4 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
          containers:
            - name: vega-client
              image: vegadb
              command: [/usr/local/bin/vega-client]
              args: [backup, /backups, --keep=14]
              env:
                - {name: VEGA_ADDR, value: "vega:8342"}
                - {name: VEGA_USER, value: ops}
                - {name: VEGA_PASSWORD_FILE, value: /secrets/ops.password}
                - {name: VEGA_TLS_CA, value: /secrets/ca.crt}
              resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {memory: 256Mi}}
              securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: secrets, mountPath: /secrets, readOnly: true}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: vega-backups}}
            - {name: secrets, secret: {secretName: vega, defaultMode: 0440}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: vega-backups}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 100Gi}}}
