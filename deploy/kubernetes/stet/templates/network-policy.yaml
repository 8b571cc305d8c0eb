{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "stet.fullname" . }}
  labels:
    {{- include "stet.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "stet.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The release's own pods reach all ports, since worker.threads opens further ones.
    - from:
        - podSelector:
            matchLabels:
              {{- include "stet.selectorLabels" . | nindent 14 }}
        - podSelector:
            matchLabels:
              {{- include "stet.toolLabels" . | nindent 14 }}
    - ports:
        - port: 8080
      {{- with .Values.networkPolicy.ingressFrom }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if .Values.streams.enabled }}
    - ports:
        - port: 8081
    {{- end }}
    {{- with .Values.networkPolicy.adminFrom }}
    - ports:
        - port: 9070
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with .Values.networkPolicy.metricsFrom }}
    - ports:
        - port: 5122
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
