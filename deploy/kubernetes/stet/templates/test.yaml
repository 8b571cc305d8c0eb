apiVersion: v1
kind: Pod
metadata:
  name: {{ include "stet.fullname" . }}-test
  labels:
    {{- include "stet.toolLabels" . | nindent 4 }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  restartPolicy: Never
  {{- include "stet.toolPod" . | nindent 2 }}
      # The Service leads only to ready pods, and may learn of them some seconds late.
      command:
        - sh
        - -c
        - |
          for pause in 0 2 4 8 16 30; do
            sleep "$pause"
            stet cluster health --address "http://$NAME-admin:5122" && exit 0
          done
          exit 1
