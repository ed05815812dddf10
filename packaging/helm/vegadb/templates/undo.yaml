# Only a template for `kubectl create job --from`. It is suspended, its date never comes, and it names no moment.
# A full undo needs memory for the data that it restores, which a server's pod cannot spare.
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
      backoffLimit: 0 # a later attempt could overwrite newer writes
      {{- $resources := (.Values.undo).resources | default .Values.resources }}
      template: {{- include "vegadb.jobPod" (list . $resources) | nindent 8 }}
              command: [bash, -c]
              args:
                - |
                  if [[ -z $FLAGS ]]; then
                    echo "Nothing was undone. Set the variable FLAGS to the flags of vega-client undo, such as --before=ID."
                    vega-client history
                    exit 1
                  fi
                  set -f # a prefix may contain wildcards
                  exec vega-client undo $FLAGS
