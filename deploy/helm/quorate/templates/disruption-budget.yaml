apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "quorate.name" . }}
  labels: {{ include "quorate.labels" (list . "node") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "quorate.labels" (list . "node") }}
