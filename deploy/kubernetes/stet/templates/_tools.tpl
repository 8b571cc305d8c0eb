{{- /* Pods that run commands have a name of their own, so that no Service or budget counts them. */ -}}
{{- define "stet.toolLabels" -}}
app.kubernetes.io/name: stet-tool
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- /* The spec of a pod that runs commands. It ends within `env` of its container, where the caller
adds variables, and then the command. */ -}}
{{- define "stet.toolPod" -}}
serviceAccountName: {{ include "stet.serviceAccountName" . }}
automountServiceAccountToken: false
enableServiceLinks: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with (default (dict) .Values.affinity).nodeAffinity }}
affinity:
  nodeAffinity:
    {{- toYaml . | nindent 4 }}
{{- end }}
{{- with include "stet.tlsSecret" . }}
volumes:
  - name: stet-tls
    secret:
      secretName: {{ . | quote }}
{{- end }}
containers:
  - name: stet
    image: {{ include "stet.image" . | quote }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    securityContext:
      {{- toYaml .Values.securityContext | nindent 6 }}
    resources:
      requests: { cpu: 100m, memory: 128Mi }
      limits: { cpu: "1", memory: 512Mi }
    {{- if include "stet.tlsSecret" . }}
    volumeMounts:
      - name: stet-tls
        mountPath: /etc/stet-tls
        readOnly: true
    {{- end }}
    env:
      - name: NAME
        value: {{ include "stet.fullname" . | quote }}
      - name: DOMAIN
        value: {{ include "stet.domain" . }}
      {{- if include "stet.tlsSecret" . }}
      {{- include "stet.certificateVariables" . | nindent 6 }}
      {{- end }}
{{- end -}}

{{- define "stet.provisionPod" -}}
metadata:
  labels:
    {{- include "stet.toolLabels" . | nindent 4 }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.podAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  restartPolicy: OnFailure
  {{- include "stet.toolPod" . | nindent 2 }}
        - name: POD_COUNT
          value: {{ max 1 (int .Values.replicaCount) | quote }}
        - name: PERMIT
          valueFrom:
            configMapKeyRef:
              name: {{ include "stet.fullname" . }}-provision
              key: job
      command:
        - sh
        - -c
        - |
          {{- .Files.Get "files/provision.sh" | nindent 10 }}
{{- end -}}

{{- define "stet.createdAt" -}}
{{- toDate "2006-01-02T15:04:05Z07:00" .metadata.creationTimestamp | unixEpoch -}}
{{- end -}}

{{- /* The name of the Job that creates the cluster, or nothing if this revision must create none.
An upgrade has one only to finish an installation that failed. A volume beyond replicaCount may hold
a cluster, and has no pod to say so. The name follows the pod, since a Job cannot change. */ -}}
{{- define "stet.provisionJob" -}}
{{- $name := include "stet.fullname" . -}}
{{- $namespace := .Release.Namespace -}}
{{- if not (or .Values.manualProvision (include "stet.hasOwnForming" .)) -}}
{{- $isNew := .Release.IsInstall -}}
{{- with ((lookup "v1" "ConfigMap" $namespace (printf "%s-provision" $name)).data).job -}}
{{- $job := lookup "batch/v1" "Job" $namespace . -}}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name -}}
{{- $isFormed := or (($job).status).succeeded (($set).status).readyReplicas -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $namespace (printf "storage-%s-0" $name) -}}
{{- /* A sidecar can keep a Job from ending, so the first pod must still have its first claim. */ -}}
{{- if and $job $set $claim (not $isFormed) -}}
{{- $latest := add (int (include "stet.createdAt" $set)) 60 -}}
{{- $isNew = or $isNew (ge $latest (int (include "stet.createdAt" $claim))) -}}
{{- end -}}
{{- end -}}
{{- if and $isNew (ge (max 1 (int .Values.replicaCount)) (include "stet.claimCount" . | int)) -}}
{{ $name | trunc 44 }}-provision-{{ include "stet.provisionPod" . | sha256sum | trunc 8 }}
{{- end -}}
{{- end -}}
{{- end -}}
