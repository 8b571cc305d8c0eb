{{- if .Values.config }}
{{- $name := include "stet.fullname" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-config
  labels:
    {{- include "stet.labels" . | nindent 4 }}
data:
  {{- /* A rollout reaches the first pod last. Its file stays, under its checksum, so that a pod that
  restarts before its turn does not read a setting at which the rollout has stopped. */}}
  {{- $first := lookup "v1" "Pod" .Release.Namespace (printf "%s-0" $name) }}
  {{- $used := get (default (dict) (($first).metadata).annotations) "checksum/config" }}
  {{- if and $used (not (eq $used (sha256sum .Values.config))) }}
  {{- with (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-config" $name)).data }}
  {{ quote $used }}: {{ default (get . "stet.toml") (get . $used) | quote }}
  {{- end }}
  {{- end }}
  stet.toml: |
    {{- .Values.config | nindent 4 }}
{{- end }}
