{{- if and (.Values.tls).generate (not (.Values.tls).secretName) }}
{{- $name := include "stet.fullname" . }}
{{- $namespace := .Release.Namespace }}
{{- /* Even an empty list has fields, so nothing means that Helm has no cluster to ask. */}}
{{- if not (lookup "v1" "ConfigMap" $namespace "") }}
{{- fail "tls.generate needs helm install or helm upgrade: helm template and Argo CD would replace the certificate each time. Name a secret in tls.secretName, or use --dry-run=server" }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "stet.tlsSecret" . }}
  labels:
    {{- include "stet.labels" . | nindent 4 }}
  annotations:
    # Like the volumes, it outlives the release, since clients trust its authority.
    helm.sh/resource-policy: keep
type: kubernetes.io/tls
data:
  {{- with (lookup "v1" "Secret" $namespace (include "stet.tlsSecret" .)).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $hosts := list "localhost" (printf "*.%s" (include "stet.domain" .)) }}
  {{- range list $name (printf "%s-admin" $name) (printf "%s-streams" $name) }}
  {{- $hosts = append $hosts . }}
  {{- $host := printf "%s.%s" . $namespace }}
  {{- range list "" ".svc" ".svc.cluster.local" }}
  {{- $hosts = append $hosts (printf "%s%s" $host .) }}
  {{- end }}
  {{- end }}
  {{- $authority := genCA (printf "%s authority" $name) 3650 }}
  {{- $certificate := genSignedCert $name (list "127.0.0.1") $hosts 3650 $authority }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  {{- end }}
{{- end }}
