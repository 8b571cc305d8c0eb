{{- $name := include "stet.fullname" . }}
{{- $tls := include "stet.tlsSecret" . }}
{{- $before := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $deletes := eq (toString (.Values.storage.retention).whenScaled) "Delete" }}
{{- if and $deletes (eq (int .Values.replicaCount) 1) (gt (int (($before).spec).replicas) 1) }}
{{- fail "The default replicaCount of 1 would delete volumes. Set it as before. To shrink to one pod, drain the others, and use kubectl scale first" }}
{{- end }}
{{- /* After `helm uninstall`, the permit of the Job tells how the volumes were protected. */}}
{{- if and (not $before) (include "stet.claimCount" . | int) }}
{{- $before = lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-provision" $name) }}
{{- end }}
{{- if and (get (default (dict) (($before).metadata).annotations) "stet/tls-secret") (not $tls) (not (.Values.tls).remove) }}
{{- fail "These values would turn TLS off for existing data. Set tls as before, which helm upgrade does with --reset-then-reuse-values. To turn it off, add --set tls.remove=true" }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "stet.labels" . | nindent 4 }}
  annotations:
    stet/tls-secret: {{ $tls | quote }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-cluster
  # All at once: after the loss of all pods, nodes that start one by one would wait for each other.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  persistentVolumeClaimRetentionPolicy:
    {{- toYaml .Values.storage.retention | nindent 4 }}
  selector:
    matchLabels:
      {{- include "stet.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "stet.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/config: {{ .Values.config | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "stet.serviceAccountName" . }}
      automountServiceAccountToken: false
      # Otherwise a service named stet becomes variables that begin like those of the configuration.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ include "stet.gracePeriod" . }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "stet.selectorLabels" . | nindent 20 }}
        {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - labelSelector:
            matchLabels:
              {{- include "stet.selectorLabels" $ | nindent 14 }}
          {{- toYaml . | nindent 10 }}
        {{- end }}
      {{- end }}
      containers:
        - name: stet
          image: {{ include "stet.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- with .Values.extraArgs }}
          args:
            - server
            {{- toYaml . | nindent 12 }}
          {{- end }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          ports:
            - name: ingress
              containerPort: 8080
            - name: admin
              containerPort: 9070
            - name: node
              containerPort: 5122
            {{- if .Values.streams.enabled }}
            - name: streams
              containerPort: 8081
            {{- end }}
          env:
            {{- include "stet.environment" . | nindent 12 }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.lifecycle }}
          lifecycle:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.startupProbe }}
          startupProbe:
            {{- include "stet.probe" (dict "probe" . "tls" $tls) | nindent 12 }}
          {{- end }}
          {{- with .Values.readinessProbe }}
          readinessProbe:
            {{- include "stet.probe" (dict "probe" . "tls" $tls) | nindent 12 }}
          {{- end }}
          {{- with .Values.livenessProbe }}
          livenessProbe:
            {{- include "stet.probe" (dict "probe" . "tls" $tls) | nindent 12 }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: storage
              mountPath: /var/lib/stet
            - name: tmp
              mountPath: /tmp
            {{- if .Values.config }}
            - name: stet-config
              mountPath: /etc/stet
              readOnly: true
            {{- end }}
            {{- if $tls }}
            - name: stet-tls
              mountPath: /etc/stet-tls
              readOnly: true
            {{- end }}
            {{- if (.Values.requestIdentity).secretName }}
            - name: stet-identity
              mountPath: /etc/stet-identity
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- if .Values.config }}
        # This volume is for extraVolumeMounts that name it.
        - name: config
          configMap:
            name: {{ $name }}-config
        - name: stet-config
          projected:
            # The second source wins while it exists: it is the file of this pod's own revision.
            sources:
              - configMap:
                  name: {{ $name }}-config
              - configMap:
                  name: {{ $name }}-config
                  optional: true
                  items:
                    - key: {{ .Values.config | sha256sum | quote }}
                      path: stet.toml
        {{- end }}
        {{- with $tls }}
        - name: stet-tls
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        {{- with (.Values.requestIdentity).secretName }}
        - name: stet-identity
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: storage
        labels:
          {{- include "stet.selectorLabels" . | nindent 10 }}
      spec:
        accessModes:
          {{- toYaml .Values.storage.accessModes | nindent 10 }}
        {{- with .Values.storage.storageClassName }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
