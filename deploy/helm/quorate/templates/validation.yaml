{{- $name := include "quorate.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,44}$" $name) }}
{{- fail (printf "choose another release name: %s must start with a letter, have no dots and at most 45 characters" $name) }}
{{- end }}
{{- if lt (int .Values.replicas) (int .Values.founders) }}
{{- fail "replicas must be at least founders: a new cluster waits for every founder" }}
{{- end }}
{{- if and .Values.users.secretName (not .Values.tls.secretName) }}
{{- fail "users.secretName requires tls.secretName" }}
{{- end }}
{{- if and .Values.zookeeper.enabled .Values.zookeeper.servers }}
{{- fail "set either zookeeper.enabled or zookeeper.servers" }}
{{- end }}
{{- if gt (len (.Values.rebuild | default dict)) 1 }}
{{- fail "rebuild one pod at a time: remove the earlier entry of rebuild" }}
{{- end }}
{{- range $pod, $_ := .Values.rebuild }}
{{- $ordinal := trimPrefix (print $name "-") $pod | int }}
{{- if or (ne $pod (printf "%s-%d" $name $ordinal)) (ge $ordinal (int $.Values.replicas)) }}
{{- fail (printf "rebuild names %s, which is not a pod of this release" $pod) }}
{{- end }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- range $key, $installed := fromJson (get .data "fixed.json") }}
{{- if ne (toString $installed) (toString (get $.Values $key)) }}
{{- fail (printf "%s is fixed at installation: keep it at %v" $key $installed) }}
{{- end }}
{{- end }}
{{- end }}
