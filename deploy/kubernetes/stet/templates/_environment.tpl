{{- /* The variables of a node. The image of 0.6.0 knows each of these settings. */ -}}
{{- define "stet.environment" -}}
{{- $name := include "stet.fullname" . -}}
{{- $tls := include "stet.tlsSecret" . -}}
{{- $domain := include "stet.domain" . -}}
- name: POD_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: SERVICE_NAME
  value: {{ $name }}-cluster
# A node that was removed from its cluster names this claim, and waits.
- name: POD_VOLUME_CLAIM
  value: storage-$(POD_NAME)
# Presets: the values env, envFrom and config override them.
- name: STET_PRESET_NODE_NAME
  value: $(POD_NAME)
- name: STET_PRESET_CLUSTER_NAME
  value: {{ default $name .Values.clusterName | quote }}
- name: STET_PRESET_ADVERTISED_ADDRESS
  value: {{ include "stet.scheme" . }}://$(POD_NAME).{{ $domain }}:5122
- name: STET_PRESET_BASE_DIR
  value: /var/lib/stet
- name: STET_PRESET_LOG_FILTER
  value: {{ .Values.logging.env_filter | quote }}
- name: STET_PRESET_LOG_FORMAT
  value: {{ .Values.logging.format | quote }}
{{- if or $tls .Values.requireProtection }}
- name: STET_PRESET_REQUIRE_PROTECTION
  value: "true"
{{- end }}
{{- if .Values.streams.enabled }}
- name: STET_PRESET_STREAMS__BIND_ADDRESS
  # Without the inner quotes, the node would read a list.
  value: '"[::]:8081"'
{{- end }}
{{- with .Values.streams.advertisedAddress }}
- name: STET_PRESET_STREAMS__ADVERTISED_ADDRESS
  value: {{ . | quote }}
{{- end }}
{{- if or $tls (and .Values.serviceMonitor.enabled .Values.serviceMonitor.token.secretName) }}
- name: STET_PRESET_METRICS_REQUIRE_TOKEN
  value: "true"
{{- end }}
- name: STET_PRESET_DEFAULT_REPLICATION
  value: {{ .Values.replication | quote }}
{{- if include "stet.provisionsItself" . }}
- name: STET_PRESET_AUTO_PROVISION
  value: "true"
# Added pods ignore that, and join through this name. The user's certificate may lack the Service's.
- name: STET_PRESET_METADATA_CLIENT__ADDRESSES
  value: '["http://{{ if include "stet.hasOwnCertificate" . }}{{ $name }}-0.{{ end }}{{ $domain }}:5122"]'
{{- else }}
- name: STET_PRESET_AUTO_PROVISION
  value: "false"
- name: STET_PRESET_METADATA_CLIENT__ADDRESSES
  value: {{ include "stet.seeds" . | squote }}
{{- end }}
{{- if not (include "stet.hasOwnForming" .) }}
# A restart does not help a pod that waits for its peers or for an operator.
- name: STET_PRESET_INITIALIZATION_TIMEOUT
  value: 1d
{{- end }}
{{- if $tls }}
{{ include "stet.certificateVariables" . }}
- name: STET_PRESET_TLS__MODE
  value: require
- name: STET_PRESET_TLS__REQUIRE_CLIENT_AUTH
  value: "true"
- name: STET_PRESET_TLS__ALLOWED_SUBJECT_NAMES
  value: '["*.{{ $domain }}"]'
- name: STET_PRESET_ADMIN__REQUIRE_TLS
  value: "true"
- name: STET_PRESET_INGRESS__REQUIRE_TLS
  value: "true"
- name: STET_PRESET_INGRESS__REQUIRE_TOKEN
  value: "true"
# Commands in the pod use these addresses. The socket needs no token.
- name: RESTATE_ADMIN_URL
  value: unix:/var/lib/stet/$(POD_NAME)/admin.sock
- name: RESTATE_INGRESS_URL
  value: https://$(POD_NAME).{{ $domain }}:8080
{{- end }}
{{- if (.Values.requestIdentity).secretName }}
- name: STET_PRESET_WORKER__INVOKER__REQUEST_IDENTITY_PRIVATE_KEY_PEM_FILE
  value: /etc/stet-identity/{{ default "identity.pem" .Values.requestIdentity.key }}
{{- end }}
{{- with (.Values.backup).destination }}
- name: STET_PRESET_BACKUP__DESTINATION
  value: {{ . | quote }}
{{- end }}
{{- if (.Values.backup).continuous }}
- name: STET_PRESET_BACKUP__CONTINUOUS
  value: "true"
{{- end }}
{{- if (.Values.restore).from }}
- name: STET_PRESET_WORKER__SNAPSHOTS__RESTORE
  value: paused
- name: STET_PRESET_WORKER__SNAPSHOTS__RESTORE_FROM
  value: {{ .Values.restore.from | quote }}
{{- with .Values.restore.at }}
- name: STET_PRESET_WORKER__SNAPSHOTS__RESTORE_AT
  value: {{ . | quote }}
{{- end }}
{{- with .Values.restore.backup }}
- name: STET_PRESET_WORKER__SNAPSHOTS__RESTORE_BACKUP
  value: {{ . | quote }}
{{- end }}
{{- else if or (.Values.restore).at (.Values.restore).backup }}
{{- fail "restore.at and restore.backup need restore.from, the place of the backups" }}
{{- end }}
{{- if .Values.config }}
- name: STET_CONFIG
  value: /etc/stet/stet.toml
{{- end }}
{{- end -}}
