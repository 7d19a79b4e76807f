{{- if .Values.backup.enabled }}
{{- $labels := include "quorate.labels" (list . "backup") }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "quorate.name" . }}-backup
  labels: {{ $labels }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 43200
      template:
        metadata:
          labels: {{ $labels }}
        spec:
          {{- include "quorate.podSettings" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "quorate.image" . | nindent 14 }}
              {{- include "quorate.containerSecurity" . | nindent 14 }}
              workingDir: /var/lib/quorate
              command:
                - sh
                - -ec
                # Old exports are deleted only after the new one has been verified.
                - |
                  folder={{ include "quorate.name" . }}-exports
                  mkdir -p $folder
                  pattern='[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]-[0-9][0-9][0-9][0-9][0-9][0-9].ndjson'
                  find $folder -maxdepth 1 -name "$pattern.partial" -mmin +720 -delete
                  file=$folder/$(date -u +%F-%H%M%S).ndjson
                  quorate export $file --discard-partial{{ if .Values.backup.live }} --live{{ end }}
                  quorate import $file --verify
                  {{- with .Values.backup.retentionDays }}
                  find $folder -maxdepth 1 -name "$pattern" -mtime +{{ sub . 1 }} -delete
                  {{- end }}
              env:
                - name: QUORATE_SERVER
                  value: {{ include "quorate.name" . }}.{{ include "quorate.domain" . }}:9090
                {{- if .Values.tls.secretName }}
                - name: QUORATE_CERTIFICATE
                  value: /run/quorate/tls/backup.pem
                {{- end }}
              resources:
                requests: { cpu: 100m, memory: 256Mi }
                limits: { memory: 512Mi }
              volumeMounts:
                - { name: exports, mountPath: /var/lib/quorate }
                {{- if .Values.tls.secretName }}
                - { name: tls, mountPath: /run/quorate/tls, readOnly: true }
                {{- end }}
          volumes:
            - name: exports
              persistentVolumeClaim:
                claimName: {{ required "backup.claimName is required" .Values.backup.claimName | quote }}
            {{- if .Values.tls.secretName }}
            - name: tls
              secret:
                secretName: {{ required "backup.secretName is required with TLS" .Values.backup.secretName | quote }}
                defaultMode: 0440
            {{- end }}
{{- end }}
