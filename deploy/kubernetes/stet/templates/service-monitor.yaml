{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "stet.fullname" . }}
{{- $tls := include "stet.tlsSecret" . }}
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
      {{- if .Values.serviceMonitor.tlsConfig }}
      scheme: https
      tlsConfig:
        {{- toYaml .Values.serviceMonitor.tlsConfig | nindent 8 }}
      {{- else if $tls }}
      scheme: https
      tlsConfig:
        ca:
          secret:
            name: {{ $tls | quote }}
            key: ca.crt
        # All pods have the same certificate.
        serverName: {{ $name }}-0.{{ include "stet.domain" . }}
      {{- end }}
      {{- if or $tls .Values.serviceMonitor.token.secretName }}
      authorization:
        type: Bearer
        credentials:
          name: {{ default (printf "%s-metrics" $name) .Values.serviceMonitor.token.secretName | quote }}
          key: {{ .Values.serviceMonitor.token.key | quote }}
      {{- end }}
{{- end }}
