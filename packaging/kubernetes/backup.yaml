# Generated from the Helm chart by `make manifests`. Do not edit: see docs/kubernetes.md#without-helm.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: vega-backups
  labels:
    app: vega
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 100Gi}}
---
# An old backup is removed only after the new one is complete.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: vega-backup
  labels:
    app: vega
spec:
  schedule: "0 4 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A pod that cannot start never fails, and its job would block all later backups.
      activeDeadlineSeconds: 72000
      template:
        metadata:
          labels:
            vegadb/client-of: vega
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: vega-backups}}
            - {name: scratch, emptyDir: {}}
            - name: secrets
              projected:
                defaultMode: 0440
                sources:
                  - secret:
                      name: "vega"
                      items:
                        - {key: "ops.password", path: "ops.password"}
                        - {key: "ca.crt", path: "ca.crt"}
          containers:
            - name: vega-client
              image: "vegadb:latest"
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop:
                  - ALL
                readOnlyRootFilesystem: true
              resources:
                limits:
                  memory: 256Mi
                requests:
                  cpu: 100m
              volumeMounts:
                - {name: scratch, mountPath: /tmp}
                - {name: backups, mountPath: /backups}
                - {name: secrets, mountPath: /secrets, readOnly: true}
              env:
                - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
                - {name: VEGA_USER, value: "ops"}
                - {name: VEGA_PASSWORD_FILE, value: /secrets/ops.password}
                - {name: VEGA_TLS_CA, value: /secrets/ca.crt}
                - {name: VEGA_TLS_SERVER_NAME, value: vega.$(NAMESPACE).svc}
                - {name: VEGA_ADDR, value: "vega:8342"}
              command: [vega-client]
              args: [backup, "/backups", --keep=14]
---
# This CronJob is only a template for `kubectl create job --from`. To prevent an accidental restore,
# it is suspended, is scheduled for February 31, and does not specify a backup.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: vega-restore
  labels:
    app: vega
spec:
  schedule: "0 0 31 2 *"
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 0 # a retry could overwrite newer writes
      template:
        metadata:
          labels:
            vegadb/client-of: vega
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: vega-backups}}
            - {name: scratch, emptyDir: {}}
            - name: secrets
              projected:
                defaultMode: 0440
                sources:
                  - secret:
                      name: "vega"
                      items:
                        - {key: "ops.password", path: "ops.password"}
                        - {key: "ca.crt", path: "ca.crt"}
          containers:
            - name: vega-client
              image: "vegadb:latest"
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop:
                  - ALL
                readOnlyRootFilesystem: true
              resources:
                limits:
                  memory: 256Mi
                requests:
                  cpu: 100m
              volumeMounts:
                - {name: scratch, mountPath: /tmp}
                - {name: backups, mountPath: /backups}
                - {name: secrets, mountPath: /secrets, readOnly: true}
              env:
                - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
                - {name: VEGA_USER, value: "ops"}
                - {name: VEGA_PASSWORD_FILE, value: /secrets/ops.password}
                - {name: VEGA_TLS_CA, value: /secrets/ca.crt}
                - {name: VEGA_TLS_SERVER_NAME, value: vega.$(NAMESPACE).svc}
                - {name: VEGA_ADDR, value: "vega:8342"}
              command: [bash, -c]
              args:
                - |
                  if [[ -z $BACKUP ]]; then
                    echo "Nothing was restored. Set the BACKUP variable to the name of a backup in /backups."
                    ls /backups
                    exit 1
                  fi
                  exec vega-client restore "/backups/$BACKUP" $FLAGS
---
# This CronJob is only a template for `kubectl create job --from`. To prevent an accidental undo,
# it is suspended, is scheduled for February 31, and does not specify a point in time.
# A full undo runs as a separate job because it needs memory for all the data that it restores,
# which a server pod cannot spare.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: vega-undo
  labels:
    app: vega
spec:
  schedule: "0 0 31 2 *"
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 0 # a retry could overwrite newer writes
      template:
        metadata:
          labels:
            vegadb/client-of: vega
        spec:
          restartPolicy: Never
          enableServiceLinks: false
          automountServiceAccountToken: false
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          volumes:
            - {name: scratch, emptyDir: {}}
            - name: secrets
              projected:
                defaultMode: 0440
                sources:
                  - secret:
                      name: "vega"
                      items:
                        - {key: "ops.password", path: "ops.password"}
                        - {key: "ca.crt", path: "ca.crt"}
          containers:
            - name: vega-client
              image: "vegadb:latest"
              securityContext:
                allowPrivilegeEscalation: false
                capabilities:
                  drop:
                  - ALL
                readOnlyRootFilesystem: true
              resources:
                limits:
                  memory: 4Gi
                requests:
                  cpu: "1"
                  memory: 4Gi
              volumeMounts:
                - {name: scratch, mountPath: /tmp}
                - {name: secrets, mountPath: /secrets, readOnly: true}
              env:
                - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
                - {name: VEGA_USER, value: "ops"}
                - {name: VEGA_PASSWORD_FILE, value: /secrets/ops.password}
                - {name: VEGA_TLS_CA, value: /secrets/ca.crt}
                - {name: VEGA_TLS_SERVER_NAME, value: vega.$(NAMESPACE).svc}
                - {name: VEGA_ADDR, value: "vega:8342"}
              command: [bash, -c]
              args:
                - |
                  if [[ -z $FLAGS ]]; then
                    echo "Nothing was undone. Set the FLAGS variable to the flags for vega-client undo, such as --before=ID."
                    vega-client history
                    exit 1
                  fi
                  set -f # a prefix may contain wildcards
                  exec vega-client undo $FLAGS
