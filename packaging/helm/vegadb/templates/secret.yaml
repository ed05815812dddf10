{{- $auth := .Values.auth -}}
{{- $namespace := include "vegadb.namespace" . -}}
{{- $name := include "vegadb.secretName" . -}}
{{- if and $auth.usersKey (not $auth.existingSecret) -}}
  {{- fail "auth.usersKey requires auth.existingSecret" -}}
{{- end -}}
{{- if and (ne $auth.user "default") (not $auth.usersKey) -}}
  {{- fail "auth.user requires auth.usersKey: without an ACL file, the only user is default" -}}
{{- end -}}

{{- /* Report a missing key now, because its only other symptom is a pod that never starts. A missing
Secret is not an error, because it may be created later. */ -}}
{{- range $secret, $keys := include "vegadb.secretKeys" (list . "server") | fromYaml -}}
  {{- $data := (lookup "v1" "Secret" $namespace $secret).data -}}
  {{- range $keys -}}
    {{- if and $data (not (get $data .)) -}}
      {{- fail (printf "add the key %s to the Secret %s: `helm show values` describes it under auth or tls" . $secret) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- if not (or $auth.existingSecret (lookup "v1" "Secret" $namespace $name)) -}}
{{- if not (include "vegadb.connected" .) -}}
  {{- fail "set auth.existingSecret, or use --dry-run=server: without access to the cluster, every render would generate a different password" -}}
{{- end -}}
{{- if lookup "apps/v1" "StatefulSet" $namespace (include "vegadb.name" .) -}}
  {{- fail (printf "the Secret %s is missing, and an upgrade never changes the password: restore it, or set auth.existingSecret" $name) -}}
{{- end -}}
# The Secret is created as a hook. Hooks are not part of the release, so upgrades, rollbacks and
# uninstalls leave it unchanged.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "vegadb.metadata" . | nindent 2 }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade"}
data:
  username: {{ b64enc "default" }}
  {{ $auth.passwordKey }}: {{ randAlphaNum 32 | b64enc }}
  cluster-secret: {{ randBytes 32 | sha256sum | b64enc }}
{{- end }}
