{{- $name := include "stet.fullname" . }}
# How nodes find each other. Names resolve before a node is ready: nodes become ready only together.
# Operators reach the admin port here when no node is ready, as after the loss of a majority.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-cluster
  labels:
    {{- include "stet.labels" . | nindent 4 }}
    app.kubernetes.io/component: cluster
spec:
  type: ClusterIP
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "stet.selectorLabels" . | nindent 4 }}
  ports:
    - name: node
      port: 5122
      targetPort: node
    - name: admin
      port: 9070
      targetPort: admin
---
# How clients reach any node that is ready. Of a type that can be reached from outside, it publishes
# the ingress alone: by default, the other ports have neither encryption nor authentication.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "stet.labels" . | nindent 4 }}
    app.kubernetes.io/component: client
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "stet.selectorLabels" . | nindent 4 }}
  ports:
    - name: ingress
      port: 8080
      targetPort: ingress
      appProtocol: {{ if include "stet.tlsSecret" . }}https{{ else }}kubernetes.io/h2c{{ end }}
    {{- if eq .Values.service.type "ClusterIP" }}
    - name: admin
      port: 9070
      targetPort: admin
    - name: node
      port: 5122
      targetPort: node
    {{- end }}
---
# How operators reach any node that is ready, from within, whatever the type of the other service.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-admin
  labels:
    {{- include "stet.labels" . | nindent 4 }}
    app.kubernetes.io/component: admin
spec:
  type: ClusterIP
  selector:
    {{- include "stet.selectorLabels" . | nindent 4 }}
  ports:
    - name: admin
      port: 9070
      targetPort: admin
    - name: node
      port: 5122
      targetPort: node
{{- if .Values.streams.enabled }}
---
# How pages and people reach streams and signed links. It publishes no other port.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-streams
  labels:
    {{- include "stet.labels" . | nindent 4 }}
    app.kubernetes.io/component: streams
  {{- with .Values.streams.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.streams.service.type }}
  selector:
    {{- include "stet.selectorLabels" . | nindent 4 }}
  ports:
    - name: streams
      port: {{ .Values.streams.service.port }}
      targetPort: streams
{{- end }}
