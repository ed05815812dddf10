# This CronJob is only a template for `kubectl create job --from`. To prevent an accidental undo,
# it is suspended, is scheduled for February 31, and does not specify a point in time.
# A full undo runs as a separate job because it needs memory for all the data that it restores,
# which a server pod cannot spare.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "vegadb.name" . }}-undo
  {{- include "vegadb.metadata" . | nindent 2 }}
spec:
  schedule: "0 0 31 2 *"
  suspend: true
  jobTemplate:
    spec:
      backoffLimit: 0 # a retry could overwrite newer writes
      {{- $resources := (.Values.undo).resources | default .Values.resources }}
      template: {{- include "vegadb.jobPod" (list . $resources) | nindent 8 }}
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
