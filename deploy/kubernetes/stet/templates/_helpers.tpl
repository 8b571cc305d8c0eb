{{- /* `helm upgrade --reuse-values` keeps the defaults of the older chart. So a section that 0.6.0
lacks may be missing, and templates read it in parentheses. */ -}}

{{- define "stet.fullname" -}}
{{- default .Release.Name .Values.fullnameOverride | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "stet.selectorLabels" -}}
app.kubernetes.io/name: stet
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "stet.labels" -}}
{{ include "stet.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | quote }}
{{- end -}}

{{- define "stet.serviceAccountName" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "stet.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{- define "stet.image" -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- with .Values.image.digest }}@{{ . }}{{ end -}}
{{- end -}}

{{- /* The secret with the nodes' certificate, or nothing without the value `tls`. */ -}}
{{- define "stet.tlsSecret" -}}
{{- if (.Values.tls).secretName -}}
{{ .Values.tls.secretName }}
{{- else if (.Values.tls).generate -}}
{{ include "stet.fullname" . }}-tls
{{- end -}}
{{- end -}}

{{- define "stet.scheme" -}}
{{- if include "stet.tlsSecret" . }}https{{ else }}http{{ end -}}
{{- end -}}

{{- /* What follows a pod's name in its address. In a certificate it includes the namespace, so that
the same authority can issue to a release of the same name elsewhere. */ -}}
{{- define "stet.domain" -}}
{{ include "stet.fullname" . }}-cluster
{{- if include "stet.tlsSecret" . }}.{{ .Release.Namespace }}.svc{{ end -}}
{{- end -}}

{{- /* Commands read these variables too, so they are no presets. */ -}}
{{- define "stet.certificateVariables" -}}
- name: STET_TLS__CERT_FILE
  value: /etc/stet-tls/tls.crt
- name: STET_TLS__KEY_FILE
  value: /etc/stet-tls/tls.key
- name: STET_TLS__CA_FILES
  value: /etc/stet-tls/ca.crt
{{- end -}}

{{- /* The user's `config` without its comments, the names in `env`, and `extraArgs`. */ -}}
{{- define "stet.ownSettings" -}}
{{ regexReplaceAll "#.*" (toString .Values.config) "" | lower }}
{{- range .Values.env }} {{ lower .name }}{{ end }}
{{- range .Values.extraArgs }} {{ . }}{{ end }}
{{- end -}}

{{- define "stet.hasOwnCertificate" -}}
{{- if regexMatch "cert-file|join-token|(stet|restate)_(preset_)?(tls__cert_file|join_token)" (include "stet.ownSettings" .) }}true{{ end -}}
{{- end -}}

{{- /* Not empty if the user's settings say how the cluster forms, or shut the Job out. */ -}}
{{- define "stet.hasOwnForming" -}}
{{- $pattern := "auto.provision|allow.bootstrap|metadata.(store.)?client[^\\[]*address" -}}
{{- if regexMatch $pattern (include "stet.ownSettings" .) }}true{{ end -}}
{{- include "stet.hasOwnCertificate" . -}}
{{- end -}}

{{- /* Not empty for a single pod with such settings, which creates its cluster itself. */ -}}
{{- define "stet.provisionsItself" -}}
{{- if not (or .Values.manualProvision (gt (int .Values.replicaCount) 1)) -}}
{{- include "stet.hasOwnForming" . -}}
{{- end -}}
{{- end -}}

{{- /* The number of pods that it takes to mount all existing volumes of this release. */ -}}
{{- define "stet.claimCount" -}}
{{- $count := 0 -}}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items -}}
{{- $ordinal := regexFind "\\d+$" .metadata.name -}}
{{- if eq .metadata.name (printf "storage-%s-%s" (include "stet.fullname" $) $ordinal) -}}
{{- $count = max $count (add (int $ordinal) 1) -}}
{{- end -}}
{{- end -}}
{{- $count -}}
{{- end -}}

{{- /* The first three nodes: through any of them a new one finds the cluster. Always three, so that
growing the cluster does not restart the nodes that it has. */ -}}
{{- define "stet.seeds" -}}
{{- $name := include "stet.fullname" . -}}
{{- $separator := "" -}}
[
{{- range $i := until 3 -}}
{{ $separator }}"{{ include "stet.scheme" $ }}://{{ $name }}-{{ $i }}.{{ include "stet.domain" $ }}:5122"
{{- $separator = "," -}}
{{- end -}}
]
{{- end -}}

{{- /* The longest shutdown-timeout in `config` and `env`, in seconds, and at least the default. It
reads durations such as 90s, 1h 30m, 10 minutes, PT10M and 00:10:00, and rounds fractions up. */ -}}
{{- define "stet.shutdownSeconds" -}}
{{- $pattern := "(?m)^\\s*[\"']?shutdown[-_](timeout|grace[-_]period)[\"']?\\s*=[^#\\n]*" -}}
{{- $texts := regexFindAll $pattern (toString .Values.config) -1 -}}
{{- range .Values.env -}}
{{- if regexMatch "^(STET|RESTATE)_(PRESET_)?SHUTDOWN_(TIMEOUT|GRACE_PERIOD)$" .name -}}
{{- $texts = append $texts (toString (get . "value")) -}}
{{- end -}}
{{- end -}}
{{- $longest := 60 -}}
{{- range $text := $texts -}}
{{- $seconds := 0 -}}
{{- $units := regexReplaceAll "(\\d+):(\\d+):([\\d.]+)" (lower $text) "${1}h${2}m${3}s" -}}
{{- range $part := regexFindAll "\\d[\\d.]*\\s*[a-z]+" $units -1 -}}
{{- $unit := regexFind "[a-z]+" $part -}}
{{- if not (regexMatch "^(ms|mil|mic|u|n)" $unit) -}}
{{- $factor := get (dict "d" 86400 "h" 3600 "m" 60 "s" 1) (trunc 1 $unit) -}}
{{- $seconds = add $seconds (mul (ceil (regexFind "[\\d.]+" $part)) $factor) -}}
{{- else if regexMatch "^(ms|mil)" $unit -}}
{{- $seconds = add $seconds (div (add (ceil (regexFind "[\\d.]+" $part)) 999) 1000) -}}
{{- end -}}
{{- end -}}
{{- $longest = max $longest $seconds -}}
{{- end -}}
{{- $longest -}}
{{- end -}}

{{- define "stet.gracePeriod" -}}
{{- if regexMatch "^\\d" (toString .Values.terminationGracePeriodSeconds) -}}
{{- int .Values.terminationGracePeriodSeconds -}}
{{- else -}}
{{- add (int (include "stet.shutdownSeconds" .)) 15 -}}
{{- end -}}
{{- end -}}

{{- /* With the value `tls`, a probe over HTTP uses https, unless it names its scheme. */ -}}
{{- define "stet.probe" -}}
{{- if and .tls (.probe).httpGet -}}
{{- toYaml (mergeOverwrite (dict "httpGet" (dict "scheme" "HTTPS")) .probe) -}}
{{- else -}}
{{- toYaml .probe -}}
{{- end -}}
{{- end -}}
