{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "stet.fullname" . }}
  labels:
    {{- include "stet.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The label whose value names the job, `stet`: alerts on nodes that cannot be scraped ask for it.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "stet.selectorLabels" . | nindent 6 }}
      # The headless service only: the other one leads to the same nodes.
      app.kubernetes.io/component: cluster
  endpoints:
    - port: node
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      honorLabels: true
      {{- with .Values.serviceMonitor.tlsConfig }}
      scheme: https
      tlsConfig:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.serviceMonitor.token.secretName }}
      authorization:
        type: Bearer
        credentials:
          name: {{ .Values.serviceMonitor.token.secretName | quote }}
          key: {{ .Values.serviceMonitor.token.key | quote }}
      {{- end }}
{{- end }}
