{{- /* A budget that lets a pod go suits any size, and so is there after `kubectl scale`. */}}
{{- $budget := default (dict) .Values.podDisruptionBudget }}
{{- if ($budget).minAvailable }}
{{- $budget = omit $budget "maxUnavailable" }}
{{- end }}
{{- $suitsAnySize := gt (int ($budget).maxUnavailable) 0 }}
{{- if and $budget (or $suitsAnySize (ge (int .Values.replicaCount) 3)) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "stet.fullname" . }}
  labels:
    {{- include "stet.labels" . | nindent 4 }}
spec:
  {{- toYaml $budget | nindent 2 }}
  selector:
    matchLabels:
      {{- include "stet.selectorLabels" . | nindent 6 }}
{{- end }}
