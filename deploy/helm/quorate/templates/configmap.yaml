{{- $name := include "quorate.name" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{ include "quorate.labels" (list . "node") }}
data:
  replicas.txt: |
    {{- range until (int .Values.founders) }}
    {{ $name }}-{{ . }} {{ $name }}-{{ . }}.{{ include "quorate.podDomain" $ }} 9090
    {{- end }}
  pods: {{ int .Values.replicas | quote }}
  start.sh: |
    {{- .Files.Get "files/start.sh" | trim | nindent 4 }}
  fixed.json: {{ pick .Values "founders" "replicationFactor" "clusterName" "clusterDomain" | toJson | quote }}
  {{- /* Outside the pod template, so that requesting a rebuild restarts no healthy pod. */}}
  {{- range $pod, $label := .Values.rebuild }}
  rebuild-{{ $pod }}: {{ toJson $label | trimAll "\"" | quote }}
  {{- end }}
