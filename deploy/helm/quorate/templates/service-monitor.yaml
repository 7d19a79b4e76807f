{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "quorate.name" . }}
  labels: {{ merge (include "quorate.labels" (list . "metrics") | fromJson) .Values.serviceMonitor.labels | toJson }}
spec:
  # The shipped alerts expect job="quorate".
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{ include "quorate.labels" (list . "peers") }}
  endpoints:
    - port: client
      interval: 15s
      # Certificates contain the pod's DNS name, not its IP address.
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: __address__
          replacement: ${1}.{{ include "quorate.podDomain" . }}:9090
      {{- if .Values.tls.secretName }}
      {{- $secret := required "serviceMonitor.secretName is required with TLS" .Values.serviceMonitor.secretName | quote }}
      scheme: https
      tlsConfig:
        ca:
          secret: { name: {{ $secret }}, key: ca.crt }
        cert:
          secret: { name: {{ $secret }}, key: tls.crt }
        keySecret: { name: {{ $secret }}, key: tls.key }
      {{- end }}
{{- end }}
