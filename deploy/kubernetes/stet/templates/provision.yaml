{{- $job := include "stet.provisionJob" . }}
# The Job needs this permit. An upgrade withdraws it, and since it is a hook, a rollback to the first
# revision brings back the Job without it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "stet.fullname" . }}-provision
  labels:
    {{- include "stet.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
    stet/tls-secret: {{ include "stet.tlsSecret" . | quote }}
data:
  job: {{ $job | quote }}
{{- if $job }}
---
# An empty pod cannot tell a first start from a lost volume, so this Job creates the cluster. It is
# no hook, since `helm install --wait` runs those only once the pods are ready.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $job }}
  labels:
    {{- include "stet.toolLabels" . | nindent 4 }}
    app.kubernetes.io/component: provision
spec:
  template:
    {{- include "stet.provisionPod" . | nindent 4 }}
{{- end }}
