{{- define "quorate.name" -}}
{{ contains "quorate" .Release.Name | ternary .Release.Name (printf "%s-quorate" .Release.Name) }}
{{- end }}

{{- define "quorate.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "quorate.podDomain" -}}
{{ include "quorate.name" . }}-peers.{{ include "quorate.domain" . }}
{{- end }}

{{/* Labels as a flow mapping. Takes a list of the root context and the component. */}}
{{- define "quorate.labels" -}}
{{ dict "app.kubernetes.io/name" "quorate" "app.kubernetes.io/instance" (first .).Release.Name "app.kubernetes.io/component" (last .) | toJson }}
{{- end }}

{{- define "quorate.image" -}}
{{- /* Helm reads numbers in values files as floats, which print with an exponent except as JSON. */ -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion | toJson | trimAll "\"" }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- define "quorate.readinessPath" -}}
/readyz
{{- with .Values.readinessConsistency }}?consistency={{ . }}
{{- if $.Values.readinessRelative }}&relative=true{{ end }}
{{- end }}
{{- end }}

{{/* Changes whenever an upgrade can start a rollout. */}}
{{- define "quorate.rolloutChecksum" -}}
{{ list (include "quorate.podTemplate" . | fromYaml) .Values.updateStrategy | toJson | sha256sum }}
{{- end }}

{{- define "quorate.podSettings" -}}
automountServiceAccountToken: false
{{- /* Service links would define QUORATE_* variables, which are read as settings. */}}
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{- define "quorate.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "quorate.allowedHosts" -}}
{{- $hosts := append (.Values.allowedHosts | default list) "$(POD_HOST)" }}
{{- range list "" "-ready" }}
{{- $service := print (include "quorate.name" $) . }}
{{- $qualified := print $service "." $.Release.Namespace }}
{{- $hosts = concat $hosts (list $service $qualified (print $qualified ".svc") (print $service "." (include "quorate.domain" $))) }}
{{- end }}
{{- join "," $hosts }}
{{- end }}
