{{- $name := include "quorate.name" . }}
{{- $labels := include "quorate.labels" (list . "node") }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
  annotations:
    quorate/rollout-checksum: {{ include "quorate.rolloutChecksum" . | quote }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # OrderedReady would deadlock: pod 0 cannot become ready alone.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy:
    {{- if eq .Values.updateStrategy "OnDelete" }}
    type: OnDelete
    rollingUpdate: null
    {{- else }}
    type: RollingUpdate
    # Without a partition, the controller recreates a deleted pod from its previous template.
    rollingUpdate: { partition: 0 }
    {{- end }}
  selector:
    matchLabels: {{ $labels }}
  template:
    {{- include "quorate.podTemplate" . | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size }} }
