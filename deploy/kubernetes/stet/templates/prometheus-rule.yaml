{{- if (.Values.prometheusRule).enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "stet.fullname" . }}
  labels:
    {{- include "stet.labels" . | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    {{- /* Both files are links to deploy/monitoring; `helm package` copies what they point to. */}}
    {{- range list "files/condition-alerts.yaml" "files/alerts.yaml" }}
    {{- with (fromYaml ($.Files.Get .)).groups }}
    {{- toYaml . | nindent 4 }}
    {{- else }}
    {{- fail (printf "%s has no rules: copy the file of that name from deploy/monitoring" .) }}
    {{- end }}
    {{- end }}
{{- end }}
